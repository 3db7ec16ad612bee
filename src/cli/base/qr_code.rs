//! Draws a QR code with characters.

use qrcode::render::unicode::Dense1x2;
use qrcode::{EcLevel, QrCode};

/// Black on white from the fixed part of the 256 colors, independent of the terminal's theme.
pub const BLACK_ON_WHITE: &str = "\x1b[38;5;16;48;5;231m";

/// The line as a QR code. It is written in capitals, which need less space.
pub fn picture(line: &str, color: bool, room: Option<(u16, u16)>) -> String {
    qr_code(&line.to_ascii_uppercase(), color, room)
}

/// Draws a QR code. Each row of text shows two rows of the code.
pub fn qr_code(text: &str, color: bool, room: Option<(u16, u16)>) -> String {
    let code = QrCode::with_error_correction_level(text, EcLevel::L);
    let Ok(code) = code else { return "The line is too long for a QR code.\n".into() };
    let mut drawing = code.render::<Dense1x2>();
    if !color {
        // Most terminals show light text on a dark background, so dark and light are swapped.
        drawing.dark_color(Dense1x2::Light).light_color(Dense1x2::Dark);
    }
    let drawn = drawing.build();
    let columns = drawn.lines().next().map_or(0, |row| row.chars().count());
    if room.is_some_and(|(most, _)| usize::from(most) < columns) {
        return format!("The QR code needs a terminal of {columns} columns.\n");
    }
    let row = |row: &str| match color {
        true => format!("{BLACK_ON_WHITE}{row}\x1b[0m\n"),
        false => format!("{row}\n"),
    };
    drawn.lines().map(row).collect()
}
