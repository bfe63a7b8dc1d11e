// The text attributes of a terminal. A background color is shown as reversed text, and all colors are reduced to the
// basic eight, so that a session cannot hide its output in unreadable colors.

export class Pen {
  /** @type {number | null} */
  color = null;
  /** @type {number | null} */
  background = null;
  isBold = false;
  isUnderlined = false;
  isReversed = false;
  /** The CSS classes for these attributes. */
  style = "";

  /** @param {number[]} codes The parameters of a Select Graphic Rendition sequence. */
  apply(codes) {
    for (let code = codes.shift(); code !== undefined; code = codes.shift()) {
      if (code === 0) Object.assign(this, new Pen());
      else if (code === 1 || code === 22) this.isBold = code === 1;
      else if (code === 4 || code === 24) this.isUnderlined = code === 4;
      else if (code === 7 || code === 27) this.isReversed = code === 7;
      else if ([3, 9].includes(Math.floor(code / 10))) this.color = basicColor(code % 10, codes);
      else if ([4, 10].includes(Math.floor(code / 10))) this.background = basicColor(code % 10, codes);
    }
    const color = this.background ?? this.color;
    const classes = [
      color !== null && `recording-color-${color}`,
      (this.isReversed || this.background !== null) && "recording-reversed",
      this.isBold && "recording-bold",
      this.isUnderlined && "recording-underlined",
    ];
    this.style = classes.filter(Boolean).join(" ");
  }
}

/**
 * Returns a color from 1 (red) to 6 (cyan), or null for black, white, gray and the default.
 * @param {number} digit The last digit of the code, which is 8 if `codes` continues with an extended color.
 * @param {number[]} codes
 */
function basicColor(digit, codes) {
  let color = digit;
  if (digit === 8)
    color = codes.shift() === 2 ? fromChannels(codes.splice(0, 3), 128) : fromPalette(codes.shift() ?? 0);
  return color >= 1 && color <= 6 ? color : null;
}

/** @param {number} index A color in xterm's palette of 256. */
function fromPalette(index) {
  if (index < 16) return index % 8;
  return index < 232
    ? fromChannels(
        [36, 6, 1].map((step) => Math.floor((index - 16) / step) % 6),
        2,
      )
    : 0;
}

/** @type {(rgb: number[], threshold: number) => number} */
const fromChannels = (rgb, threshold) => rgb.reduce((sum, value, n) => sum + (value >= threshold ? 2 ** n : 0), 0);
