// Writes the policy editor, the font and their license notices to dist/. Cargo runs this in a copy of this directory,
// one level below the installed packages (../build/bundle.rs).

import { buildSync } from "esbuild";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";

buildSync({
  entryPoints: ["editor/index.js"],
  outfile: "dist/editor.js",
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  banner: { js: "// Includes CodeMirror. See licenses.txt in this directory for the license notices." },
});

copyFileSync("../node_modules/@fontsource-variable/inter/files/inter-latin-wght-normal.woff2", "dist/inter.woff2");
// The URL is relative to style.css, which this rule is appended to.
writeFileSync(
  "dist/font.css",
  '@font-face { font-family: Inter; font-weight: 100 900; font-display: swap; src: url("vendor/inter.woff2"); }\n',
);

const { packages } = JSON.parse(readFileSync("../package-lock.json", "utf8"));
const notices = Object.entries(packages)
  .filter(([path, { dev }]) => path && !dev)
  .map(
    ([path, { version }]) =>
      `${path.split("node_modules/").at(-1)} ${version}\n\n${readFileSync(`../${path}/LICENSE`)}`,
  );
writeFileSync("dist/licenses.txt", notices.join(`\n${"=".repeat(80)}\n\n`));
