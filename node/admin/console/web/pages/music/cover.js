// Turns a picture of any size into one that a node accepts as a track's cover.

import { h } from "../../lib/dom.js";

/** The node's limits. */
const COVER_BYTES_MAX = 1 << 20;
const COVER_SIDE_MAX_PX = 4096;
const COVER_TYPES = ["image/jpeg", "image/png", "image/gif", "image/webp", "image/bmp"];
/** Twice the size that the node stores. The second is for pictures that compress badly. */
const SCALED_SIDES_PX = [1200, 600];
const JPEG_QUALITY = 0.9;
const PICTURE_BYTES_MAX = 50_000_000;

/**
 * @param {ImageBitmap} bitmap
 * @param {number} sidePx
 * @returns {Promise<Blob | null>}
 */
function scaledJpeg(bitmap, sidePx) {
  const scale = Math.min(1, sidePx / Math.max(bitmap.width, bitmap.height));
  const [width, height] = [bitmap.width, bitmap.height].map(px => Math.max(1, Math.round(px * scale)));
  const canvas = h("canvas", { width, height });
  const context = canvas.getContext("2d");
  if (!context) return Promise.resolve(null);
  // JPEG would make transparent parts black.
  context.fillStyle = "white";
  context.fillRect(0, 0, width, height);
  context.imageSmoothingQuality = "high";
  context.drawImage(bitmap, 0, 0, width, height);
  return new Promise(resolve => canvas.toBlob(resolve, "image/jpeg", JPEG_QUALITY));
}

/** @param {Blob} file */
export async function coverPicture(file) {
  if (file.size > PICTURE_BYTES_MAX) throw new Error("The picture is larger than 50 MB. Choose a smaller one.");
  // Unlike an img element, this needs no blob: URL, which the content security policy forbids for pictures.
  const bitmap = await createImageBitmap(file).catch(cause => {
    throw new Error("This browser cannot read the picture. Choose a JPEG or PNG file.", { cause });
  });
  try {
    const fits = file.size <= COVER_BYTES_MAX && Math.max(bitmap.width, bitmap.height) <= COVER_SIDE_MAX_PX;
    if (fits && COVER_TYPES.includes(file.type)) return file;
    for (const sidePx of SCALED_SIDES_PX) {
      const picture = await scaledJpeg(bitmap, sidePx);
      if (picture && picture.size <= COVER_BYTES_MAX) return picture;
    }
    throw new Error("This browser could not scale the picture down. Choose a JPEG file of up to 1 MiB.");
  } finally {
    bitmap.close();
  }
}
