// Pictures and videos that the browser itself encodes, so that the tests need no other program.

/** A JPEG of a landscape in one hue. */
export async function photo(page, hue) {
  const address = await page.evaluate((degrees) => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 1200, height: 800 });
    const pen = canvas.getContext("2d");
    [[80, 0, 900], [60, 300, 420], [40, 900, 360]].forEach(([light, x, radius], layer) => {
      pen.fillStyle = `hsl(${degrees} 60% ${light}%)`;
      pen.beginPath();
      pen.arc(x, layer ? 850 : 0, layer ? radius : 2000, 0, 7);
      pen.fill();
    });
    return canvas.toDataURL("image/jpeg");
  }, hue);
  return Buffer.from(address.split(",")[1], "base64");
}

/** A JPEG of noise, which compresses as badly as a camera's photo. Its left half is red. */
export async function noise(page, pixels) {
  const address = await page.evaluate((width) => {
    const canvas = Object.assign(document.createElement("canvas"), { width, height: width * 0.75 });
    const dots = new ImageData(width, canvas.height);
    new Uint32Array(dots.data.buffer).forEach((_, at, all) => (all[at] = (Math.random() * 2 ** 16 << 8) | (at % width < width / 2 ? 0xff_00_00_ff : 0xff_00_00_00)));
    canvas.getContext("2d").putImageData(dots, 0, 0);
    return canvas.toDataURL("image/jpeg", 0.9);
  }, pixels);
  return Buffer.from(address.split(",")[1], "base64");
}

/** Adds an Exif segment to a JPEG: the orientation, and then the offset and length of the thumbnail. */
export function withThumbnail(jpeg, thumbnail, orientation = 1) {
  const head = Buffer.from(`ffd8 ffe1 0000 457869660000 4d4d002a00000008 0001 0112000300000001000${orientation}0000 0000001a
    0002 020100040000000100000038 020200040000000100000000 00000000`.replaceAll(/\s/g, ""), "hex");
  head.writeUInt16BE(head.length - 4 + thumbnail.length, 4);
  head.writeUInt32BE(thumbnail.length, head.length - 8);
  return Buffer.concat([head, thumbnail, jpeg.subarray(2)]);
}

const number = (value) => Buffer.from(value.toString(16).padStart(8, "0"), "hex");

/** An element of Matroska's container. */
function element(id, ...parts) {
  const body = Buffer.concat(parts.map((part) => (typeof part === "number" ? number(part) : Buffer.from(part))));
  return Buffer.concat([Buffer.from(`${id}08`, "hex"), number(body.length), body]);
}

/** A WebM with one frame a second, whose brightness is four times that second. Padding makes each 512 KiB long. */
export async function video(page, seconds) {
  const frames = await page.evaluate(async (length) => {
    const encoded = [];
    const output = (chunk) => {
      const bytes = new Uint8Array(chunk.byteLength);
      chunk.copyTo(bytes);
      encoded.push([...bytes]);
    };
    const encoder = new VideoEncoder({ output, error: console.error });
    encoder.configure({ codec: "vp8", width: 640, height: 360, framerate: 1 });
    const pen = new OffscreenCanvas(640, 360).getContext("2d");
    for (let second = 0; second < length; second += 1) {
      pen.fillStyle = `rgb(${4 * second} ${4 * second} ${4 * second})`;
      pen.fillRect(0, 0, 640, 360);
      Object.assign(pen, { fillStyle: "#36c", font: "120px sans-serif" }).fillText(`${second} s`, 200, 220);
      const frame = new VideoFrame(pen.canvas, { timestamp: second * 1e6 });
      encoder.encode(frame, { keyFrame: true });
      frame.close();
    }
    await encoder.flush();
    return encoded;
  }, seconds);
  const duration = Buffer.alloc(4);
  duration.writeFloatBE(seconds * 1000);
  const info = element("1549a966", element("2ad7b1", 1e6), element("4489", duration));
  const tracks = element("1654ae6b", element("ae", element("d7", 1), element("73c5", 1), element("83", 1), element("86", "V_VP8"), element("e0", element("b0", 640), element("ba", 360))));
  const clusters = frames.map((frame, second) => element("1f43b675", element("e7", second * 1000), element("a3", [0x81, 0, 0, 0x80], frame), element("ec", Buffer.alloc(512 << 10))));
  const cuesFrom = (start) => element("1c53bb6b", ...clusters.map((_, second) => {
    const position = clusters.slice(0, second).reduce((sum, cluster) => sum + cluster.length, start);
    return element("bb", element("b3", second * 1000), element("b7", element("f7", 1), element("f1", position)));
  }));
  const cues = cuesFrom(info.length + tracks.length + cuesFrom(0).length);
  return Buffer.concat([element("1a45dfa3", element("4282", "webm"), element("4287", 4), element("4285", 2)), element("18538067", info, tracks, cues, ...clusters)]);
}

/** A WAV file with one channel of 8,000 bytes a second. */
export function silence(seconds) {
  const bytes = 8000 * seconds;
  const file = Buffer.alloc(44 + bytes, 128);
  file.write("RIFF....WAVEfmt ");
  file.write("data", 36);
  // At 20 are PCM and one channel, and at 32 one byte for each sample and 8 bits.
  const words = [[4, 36 + bytes], [16, 16], [20, 0x1_0001], [24, 8000], [28, 8000], [32, 0x8_0001], [40, bytes]];
  for (const [at, value] of words) file.writeUInt32LE(value, at);
  return file;
}
