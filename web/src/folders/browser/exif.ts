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
/** The markers of a baseline, an extended and a progressive frame. */
const FRAMES = [0xff_c0, 0xff_c1, 0xff_c2];
/** The photo's shape over its thumbnail's. Cameras pad a 3:2 photo to a 4:3 thumbnail. */
const SHAPES = { min: 0.97, max: 1.15 };

/**
 * The thumbnail in the first bytes of a JPEG, as a JPEG with the photo's orientation.
 *
 * Editors keep the thumbnail of the original. Most write a segment of their own before the Exif
 * segment, which a camera puts first. The others show in the shape if they turn or crop.
 */
export function embeddedThumbnail(head: ArrayBuffer): Blob | undefined {
  const jpeg = new DataView(head);
  try {
    const isOfCamera = jpeg.getUint16(0) === START_OF_IMAGE && jpeg.getUint16(2) === APP1 && jpeg.getUint32(6) === EXIF;
    return isOfCamera ? thumbnailIn(new DataView(head.slice(12)), shapeOf(jpeg)) : undefined;
  } catch {
    // An offset points beyond the bytes.
    return undefined;
  }
}

/** The width of a JPEG over its height; NaN if these bytes do not tell. */
function shapeOf(jpeg: DataView): number {
  for (let at = 2; at + 9 <= jpeg.byteLength && jpeg.getUint16(at) !== START_OF_SCAN; at += 2 + jpeg.getUint16(at + 2)) {
    if (FRAMES.includes(jpeg.getUint16(at))) return jpeg.getUint16(at + 7) / jpeg.getUint16(at + 5);
  }
  return Number.NaN;
}

function thumbnailIn(tiff: DataView<ArrayBuffer>, shape: number): Blob | undefined {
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
  const ratio = shape / shapeOf(new DataView(tiff.buffer, start));
  if (ratio < SHAPES.min || ratio > SHAPES.max) return;
  const body = new Uint8Array(tiff.buffer, start + 2, valueOf(thumbnail, THUMBNAIL_LENGTH) - 2);
  return new Blob([headerWith(valueOf(photo, ORIENTATION) || 1), body]);
}

/** The start of a JPEG whose only Exif tag is the orientation, which browsers apply when they decode it. */
const headerWith = (orientation: number): Uint8Array<ArrayBuffer> => Uint8Array.of(
  0xff, 0xd8, 0xff, 0xe1, 0, 34, 0x45, 0x78, 0x69, 0x66, 0, 0, // the segment
  0x4d, 0x4d, 0, 42, 0, 0, 0, 8, // the TIFF header
  0, 1, 0x01, 0x12, 0, SHORT, 0, 0, 0, 1, 0, orientation, 0, 0, 0, 0, 0, 0, // the directory
);
