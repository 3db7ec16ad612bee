//! The layout of tables, which adapts to the width of the terminal.
//!
//! PURE. Ids, states and numbers are never cut. Labels and reasons are cut with `…`. If that is not enough, the least
//! important columns are left out. Output to files is never cut.

use std::iter::repeat_n;

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::terminal_style::TerminalStyle;

/// Spaces between two columns.
const GAP: usize = 2;
/// Minimum width of wrapped text.
const FOLDED_MIN: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Color {
    /// Good.
    Green,
    /// In progress.
    Yellow,
    /// Bad.
    Red,
    /// Unimportant.
    Grey,
}

impl Color {
    /// The parameter of the escape sequence.
    fn code(self) -> &'static str {
        match self {
            Color::Green => "32",
            Color::Yellow => "33",
            Color::Red => "31",
            Color::Grey => "90",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shrinking {
    /// Never shrinks.
    Whole,
    /// Cuts the end of the column's texts. The number is the smallest width.
    Cut(usize),
    /// Cuts the start of the column's texts, because the end of a path says more.
    CutFront(usize),
    /// Wraps the column's texts. Only for the last column.
    Folded,
}

#[derive(Clone, Copy, Debug)]
pub struct Column {
    name: &'static str,
    /// The name that people see.
    title: &'static str,
    way: Shrinking,
    /// Order in which columns are left out, highest first; `None` for required ones.
    spare: Option<u8>,
}

impl Column {
    /// A column that is always shown completely.
    pub const fn new(name: &'static str) -> Column {
        Column { name, title: name, way: Shrinking::Whole, spare: None }
    }

    /// Gives the column another name for people. Scripts still get the released one.
    pub const fn titled(self, title: &'static str) -> Column {
        Column { title, ..self }
    }

    /// Allows long texts to be cut at the end, but not to a width below `least`.
    pub const fn cut(self, least: usize) -> Column {
        Column { way: Shrinking::Cut(least), ..self }
    }

    /// Like [`cut`](Self::cut), but keeps the end of each text.
    pub const fn cut_front(self, least: usize) -> Column {
        Column { way: Shrinking::CutFront(least), ..self }
    }

    /// Wraps the column's texts. Only for the last column.
    pub const fn folded(self) -> Column {
        Column { way: Shrinking::Folded, ..self }
    }

    /// Lets the column be left out. Columns with a higher `order` are left out first.
    pub const fn spare(self, order: u8) -> Column {
        Column { spare: Some(order), ..self }
    }

    /// The smallest width of the column. `widest` is the width of its widest text.
    fn least(self, widest: usize) -> usize {
        match self.way {
            Shrinking::Whole => widest,
            Shrinking::Cut(least) | Shrinking::CutFront(least) => widest.min(least),
            Shrinking::Folded => widest.min(FOLDED_MIN),
        }
    }
}

/// The text of a cell, safe to print.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    text: String,
    /// An ending that is never cut, such as the id after a label.
    tail: String,
    color: Option<Color>,
    right: bool,
}

impl<T: Into<String>> From<T> for Cell {
    fn from(text: T) -> Cell {
        Cell { text: text.into(), ..Cell::default() }
    }
}

impl Cell {
    /// A right-aligned text.
    pub fn number(text: impl Into<String>) -> Cell {
        Cell { right: true, ..text.into().into() }
    }

    pub fn colored(text: &str, color: Color) -> Cell {
        Cell { color: Some(color), ..text.into() }
    }

    /// A text with an ending that is never cut.
    pub fn with_tail(text: impl Into<String>, tail: impl Into<String>) -> Cell {
        Cell { tail: tail.into(), ..text.into().into() }
    }

    fn width(&self) -> usize {
        width_of(&self.text) + width_of(&self.tail)
    }

    /// The text, cut to `columns`.
    fn fitted(&self, column: Column, columns: usize) -> String {
        if self.width() <= columns {
            return [&*self.text, &self.tail].concat();
        }
        let room = columns.saturating_sub(self.tail.width());
        let text = match column.way {
            Shrinking::CutFront(_) => fit_end(&self.text, room),
            _ => fit(&self.text, room),
        };
        text + &self.tail
    }
}

pub struct Table {
    columns: Vec<Column>,
    rows: Vec<Vec<Cell>>,
    /// The widest text of each column in the rows that [`Table::take_lines`] has taken.
    taken: Option<Vec<usize>>,
    style: TerminalStyle,
}

impl Table {
    pub fn new(columns: &[Column], style: TerminalStyle) -> Table {
        let columns = columns
            .iter()
            .map(|column| Column { name: style.word(column.title, column.name), ..*column });
        Table { columns: columns.collect(), rows: Vec::new(), taken: None, style }
    }

    /// An empty table of names and values, without a header.
    pub fn pairs(style: TerminalStyle) -> Table {
        Table::new(&[Column::new(""), Column::new("").folded()], style)
    }

    pub fn row(&mut self, entries: impl IntoIterator<Item = Cell>) {
        self.rows.push(entries.into_iter().collect());
    }

    /// Adds a row to a table made by [`pairs`](Table::pairs).
    pub fn pair(&mut self, name: &str, value: impl Into<Cell>) {
        self.row([name.into(), value.into()]);
    }

    /// The formatted table.
    pub fn lines(&self) -> String {
        let widths = self.widths();
        self.lines_with(&widths) + &self.left_out(&widths)
    }

    /// The rows since the last call, for a table that is too long to wait for. Columns grow if
    /// later rows need that.
    pub fn take_lines(&mut self) -> String {
        let text = self.lines_with(&self.widths());
        self.taken = Some(self.widest());
        self.rows.clear();
        text
    }

    fn lines_with(&self, widths: &[Option<usize>]) -> String {
        let names = |(at, column): (usize, &Column)| {
            let number = self.rows.iter().filter_map(|row| row.get(at)).any(|entry| entry.right);
            Cell { right: number, ..column.name.into() }
        };
        let header: Vec<Cell> = self.columns.iter().enumerate().map(names).collect();
        let mut text = String::new();
        if self.taken.is_none() && header.iter().any(|name| name.width() > 0) {
            text += &self.line(&header, widths, Some("1"));
        }
        text.extend(self.rows.iter().map(|row| self.line(row, widths, None)));
        text
    }

    /// A row, in as many lines as its last text needs.
    fn line(&self, row: &[Cell], widths: &[Option<usize>], line_style: Option<&str>) -> String {
        let (mut line, mut below, mut start) = (String::new(), Vec::new(), 0);
        for ((entry, column), width) in row.iter().zip(&self.columns).zip(widths) {
            let Some(width) = *width else { continue };
            let text = match column.way {
                Shrinking::Folded => {
                    let mut lines = fold(&entry.text, width).into_iter();
                    let first = lines.next().unwrap_or_default();
                    below.extend(lines.map(|next| format!("{}{next}\n", " ".repeat(start))));
                    first
                }
                _ => entry.fitted(*column, width),
            };
            let gap = width.saturating_sub(width_of(&text));
            let (before, after) = if entry.right { (gap, GAP) } else { (0, gap + GAP) };
            // Spaces are not colored, so that trailing ones can be removed.
            let code = line_style.or(entry.color.map(Color::code)).filter(|_| !text.is_empty());
            line.extend(repeat_n(' ', before));
            line += &code.map(|code| painted(&text, code, self.style)).unwrap_or(text);
            line.extend(repeat_n(' ', after));
            start += width + GAP;
        }
        [line.trim_end(), "\n", &below.concat()].concat()
    }

    /// The width of the widest text in each column, with its name.
    fn widest(&self) -> Vec<usize> {
        let widest = |(at, column): (usize, &Column)| {
            let texts = self.rows.iter().filter_map(|row| row.get(at)).map(Cell::width);
            let taken = self.taken.as_ref().map(|taken| taken[at]);
            texts.chain(taken).fold(column.name.width(), usize::max)
        };
        self.columns.iter().enumerate().map(widest).collect()
    }

    /// The width of each column; `None` for those left out.
    fn widths(&self) -> Vec<Option<usize>> {
        let mut widths =
            Vec::from_iter(self.widest().into_iter().map(|width| (width > 0).then_some(width)));
        let Some(most) = self.style.columns else { return widths };
        let all = |widths: &[Option<usize>]| {
            let shown = widths.iter().flatten();
            shown.map(|width| width + GAP).sum::<usize>().saturating_sub(GAP)
        };
        let least = |(column, width): (&Column, &Option<usize>)| width.map(|w| column.least(w));
        // Leaves out columns until the others fit with their smallest widths.
        while all(&self.columns.iter().zip(&widths).map(least).collect::<Vec<_>>()) > most {
            let spare = |at: &usize| widths[*at].and(self.columns[*at].spare);
            let Some(at) =
                (0..widths.len()).filter(|at| spare(at).is_some()).max_by_key(|at| spare(at))
            else {
                break;
            };
            widths[at] = None;
        }
        // Then shrinks the widest column step by step.
        while all(&widths) > most {
            let can = |at: &usize| widths[*at].is_some_and(|w| w > self.columns[*at].least(w));
            let Some(at) = (0..widths.len()).filter(can).max_by_key(|at| widths[*at]) else {
                break;
            };
            widths[at] = widths[at].map(|width| width - 1);
        }
        widths
    }

    /// Names the columns that are left out, except those that are empty in all rows.
    fn left_out(&self, widths: &[Option<usize>]) -> String {
        let missed = |(at, column): (usize, &Column)| {
            let empty =
                self.rows.iter().filter_map(|row| row.get(at)).all(|entry| entry.width() == 0);
            let name = if column.name.is_empty() { "notes" } else { column.name };
            (widths[at].is_none() && !empty).then_some(name)
        };
        let names: Vec<&str> = self.columns.iter().enumerate().filter_map(missed).collect();
        if names.is_empty() {
            return String::new();
        }
        let most = self.style.columns.unwrap_or(usize::MAX);
        fold(&format!("(not shown: {})", names.join(", ")), most).join("\n") + "\n"
    }
}

/// The columns that a safe text takes. A long table has nearly only ASCII.
fn width_of(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.width() }
}

/// Formats a word with an escape sequence.
pub fn painted(word: &str, code: &str, style: TerminalStyle) -> String {
    if style.color { format!("\x1b[{code}m{word}\x1b[0m") } else { word.into() }
}

/// Cuts the end of a text that is wider than `columns`.
pub fn fit(text: &str, columns: usize) -> String {
    if text.width() <= columns {
        return text.into();
    }
    let room = columns.saturating_sub(1);
    let (mut shown, mut used) = (String::new(), 0);
    for c in text.chars() {
        used += c.width().unwrap_or(0);
        if used > room {
            break;
        }
        shown.push(c);
    }
    if columns > 0 {
        shown.push('…');
    }
    shown
}

/// Cuts the start of a text that is wider than `columns`.
fn fit_end(text: &str, columns: usize) -> String {
    if text.width() <= columns {
        return text.into();
    }
    let room = columns.saturating_sub(1);
    let mut end = text;
    while end.width() > room {
        end = end.chars().next().map_or("", |first| &end[first.len_utf8()..]);
    }
    if columns > 0 { format!("…{end}") } else { String::new() }
}

/// Wraps text between words. A word that is too long gets its own line and is not broken, because it may
/// have to be copied.
pub fn fold(text: &str, columns: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.is_empty() => line.push_str(word),
            Some(line) if line.width() + 1 + word.width() <= columns => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column; 6] = [
        Column::new("LABEL").cut(6),
        Column::new("ID"),
        Column::new("STATE"),
        Column::new("RTT ms").spare(1),
        Column::new("ADDRESS").spare(2),
        Column::new("").cut(10).spare(0),
    ];

    fn table(columns: Option<usize>, color: bool) -> Table {
        let mut table = Table::new(&COLUMNS, TerminalStyle { terminal: true, color, columns });
        let mut row = |label: &str, state: &str, rtt: &str, notes: &str| {
            let state = Cell::colored(state, Color::Green);
            let addr = "192.0.2.7:8100".into();
            table.row([
                label.into(),
                "3f2a91bc".into(),
                state,
                Cell::number(rtt),
                addr,
                notes.into(),
            ]);
        };
        row("my old laptop", "alive", "0.32", "");
        row("電腦電腦電腦", "connecting", "12045.00", "nobody listens at 192.0.2.7:8100");
        table
    }

    #[test]
    fn a_table_that_is_printed_in_parts_has_one_header_and_its_columns_only_grow() {
        let style = TerminalStyle { terminal: false, color: false, columns: None };
        let mut table = Table::new(&[Column::new("A"), Column::new("B")], style);
        let mut text = String::new();
        for name in ["one", "longer", "a"] {
            table.row([name.into(), "x".into()]);
            text += &table.take_lines();
        }
        assert_eq!(text + &table.lines(), "A    B\none  x\nlonger  x\na       x\n");
    }

    /// The text that a terminal shows: without escape sequences.
    fn seen(text: &str) -> String {
        let mut parts = text.split("\x1b[");
        let first = parts.next().unwrap_or_default().to_owned();
        first + &parts.filter_map(|part| Some(part.split_once('m')?.1)).collect::<String>()
    }

    #[test]
    fn colors_take_no_room() {
        for columns in [None, Some(80), Some(60), Some(40)] {
            let (plain, colored) = (table(columns, false).lines(), table(columns, true).lines());
            assert!(
                colored.contains("\x1b[1mSTATE\x1b[0m") && colored.contains("\x1b[32malive\x1b[0m")
            );
            assert_eq!(seen(&colored), plain, "{columns:?}");
        }
    }

    #[test]
    fn labels_and_reasons_are_cut_and_ids_states_and_numbers_are_not() {
        insta::assert_snapshot!(table(None, false).lines(), @r#"
        LABEL          ID        STATE         RTT ms  ADDRESS
        my old laptop  3f2a91bc  alive           0.32  192.0.2.7:8100
        電腦電腦電腦   3f2a91bc  connecting  12045.00  192.0.2.7:8100  nobody listens at 192.0.2.7:8100
        "#);
        insta::assert_snapshot!(table(Some(80), false).lines(), @r#"
        LABEL          ID        STATE         RTT ms  ADDRESS
        my old laptop  3f2a91bc  alive           0.32  192.0.2.7:8100
        電腦電腦電腦   3f2a91bc  connecting  12045.00  192.0.2.7:8100  nobody listens a…
        "#);
        insta::assert_snapshot!(table(Some(60), false).lines(), @r#"
        LABEL          ID        STATE         RTT ms
        my old laptop  3f2a91bc  alive           0.32
        電腦電腦電腦   3f2a91bc  connecting  12045.00  nobody liste…
        (not shown: ADDRESS)
        "#);
        insta::assert_snapshot!(table(Some(40), false).lines(), @r#"
        LABEL   ID        STATE
        my ol…  3f2a91bc  alive
        電腦…   3f2a91bc  connecting  nobody li…
        (not shown: RTT ms, ADDRESS)
        "#);
        for columns in 30..120 {
            let text = table(Some(columns), false).lines();
            let rows: Vec<&str> = text.lines().take(3).collect();
            assert!(rows.iter().all(|row| row.width() <= columns), "{columns}\n{text}");
            assert!(rows[1..].iter().all(|row| row.contains("3f2a91bc")), "{text}");
            assert!(rows[2].contains("connecting"), "{text}");
        }
    }

    #[test]
    fn an_id_behind_a_label_stays_when_the_label_is_cut() {
        let columns = [Column::new("TO").cut(14), Column::new("PATH").cut_front(8)];
        let mut table =
            Table::new(&columns, TerminalStyle { columns: Some(30), ..TerminalStyle::default() });
        table.row([Cell::with_tail("the old laptop", " (3f2a91bc)"), "/srv/films/disc.iso".into()]);
        insta::assert_snapshot!(table.lines(), @r#"
        TO              PATH
        th… (3f2a91bc)  …ilms/disc.iso
        "#);
    }

    #[test]
    fn a_sentence_goes_on_below_its_beginning() {
        let mut table =
            Table::pairs(TerminalStyle { columns: Some(40), ..TerminalStyle::default() });
        table.pair("5 s ago", "its socket was closed without a goodbye");
        table.pair("2 min ago", "profiles/a-directory-with-a-name-that-is-long");
        insta::assert_snapshot!(table.lines(), @r#"
        5 s ago    its socket was closed without
                   a goodbye
        2 min ago  profiles/a-directory-with-a-name-that-is-long
        "#);
    }

    #[test]
    fn texts_are_cut_at_either_end() {
        assert_eq!((fit("disc.iso", 8), fit("disc.iso", 5)), ("disc.iso".into(), "disc…".into()));
        assert_eq!(
            (fit_end("disc.iso", 8), fit_end("disc.iso", 5)),
            ("disc.iso".into(), "….iso".into())
        );
        assert_eq!((fit("電腦", 3), fit_end("電腦", 3)), ("電…".into(), "…腦".into()));
        assert_eq!((fit("xy", 0), fit_end("xy", 0)), (String::new(), String::new()));
        assert_eq!((fit("xy", 1), fit_end("xy", 1)), ("…".into(), "…".into()));
        assert_eq!(fold("", 5), [""]);
        assert_eq!(fold("a bc defghijk l", 4), ["a bc", "defghijk", "l"]);
    }
}
