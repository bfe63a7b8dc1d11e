// Detects that the server was upgraded while this tab was open.

/**
 * Replaces the browser's error for a failed import with instructions.
 * @param {unknown} cause
 * @returns {never}
 */
export function explainFailedImport(cause) {
  const advice = "If replicas are being upgraded, try again or open the console at one replica's own address.";
  throw new Error(`Could not load this page's files. ${advice}`, { cause });
}

/** Returns true if the server no longer has the release that this module was loaded from. */
export function isOutdated() {
  return fetch(import.meta.url, { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(5000) }).then(
    (response) => response.status === 404,
    () => false,
  );
}
