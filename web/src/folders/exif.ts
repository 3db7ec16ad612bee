// Finds the thumbnail that cameras embed in a JPEG. The format is Exif (CIPA DC-008).

const START_OF_IMAGE = 0xff_d8;
const START_OF_SCAN = 0xff_da;
const APP1 = 0xff_e1;
const EXIF = 0x45_78_69_66;
const LITTLE_ENDIAN = 0x49_49;
const SHORT = 3;
const ENTRY_BYTES = 12;
const ORIENTATION = 0x1_12;
const THUMBNAIL_OFFSET = 0x2_01;
const THUMBNAIL_LENGTH = 0x2_02;

/** The thumbnail in the first bytes of a JPEG, as a JPEG with the photo's orientation. */
export function embeddedThumbnail(head: ArrayBuffer): Blob | undefined {
  const jpeg = new DataView(head);
  try {
    if (jpeg.getUint16(0) !== START_OF_IMAGE) return;
    for (let at = 2; jpeg.getUint16(at) !== START_OF_SCAN; at += 2 + jpeg.getUint16(at + 2)) {
      if (jpeg.getUint16(at) === APP1 && jpeg.getUint32(at + 4) === EXIF) return thumbnailIn(new DataView(head.slice(at + 10)));
    }
  } catch {
    // An offset points beyond the bytes.
  }
  return undefined;
}

function thumbnailIn(tiff: DataView<ArrayBuffer>): Blob | undefined {
  const little = tiff.getUint16(0) === LITTLE_ENDIAN;
  const endOf = (directory: number): number => directory + 2 + ENTRY_BYTES * tiff.getUint16(directory, little);
  function valueOf(directory: number, tag: number): number {
    for (let at = directory + 2; at < endOf(directory); at += ENTRY_BYTES) {
      if (tiff.getUint16(at, little) === tag) return tiff[tiff.getUint16(at + 2, little) === SHORT ? "getUint16" : "getUint32"](at + 8, little);
    }
    return 0;
  }
  // The first directory describes the photo, and links to that of the thumbnail.
  const photo = tiff.getUint32(4, little);
  const thumbnail = tiff.getUint32(endOf(photo), little);
  const start = thumbnail && valueOf(thumbnail, THUMBNAIL_OFFSET);
  if (tiff.getUint16(start) !== START_OF_IMAGE) return;
  const body = new Uint8Array(tiff.buffer, start + 2, valueOf(thumbnail, THUMBNAIL_LENGTH) - 2);
  return new Blob([headerWith(valueOf(photo, ORIENTATION) || 1), body]);
}

/** The start of a JPEG whose only Exif tag is the orientation, which browsers apply when they decode it. */
const headerWith = (orientation: number): Uint8Array<ArrayBuffer> => Uint8Array.of(
  0xff, 0xd8, 0xff, 0xe1, 0, 34, 0x45, 0x78, 0x69, 0x66, 0, 0, // the segment
  0x4d, 0x4d, 0, 42, 0, 0, 0, 8, // the TIFF header
  0, 1, 0x01, 0x12, 0, SHORT, 0, 0, 0, 1, 0, orientation, 0, 0, 0, 0, 0, 0, // the directory
);
