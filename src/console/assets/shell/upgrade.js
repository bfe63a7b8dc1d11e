// Detects that the server was upgraded while this tab was open.

/** Returns true if the server no longer has the release that this module was loaded from. */
export function isOutdated() {
  return fetch(import.meta.url, { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(5000) }).then(
    (response) => response.status === 404,
    () => false,
  );
}
