// Applies the saved theme, and retries a failed start. This is a blocking script rather than a module, so that it runs
// before the first paint, and even if the modules are missing.

document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "system";

// During an upgrade, some replicas lack this release's files. Each attempt adds more of them to the browser's cache.
{
  const MAX_RELOADS = 8;
  let hasFailed = false;
  /** @param {Event} event */
  const onError = ({ target }) =>
    (hasFailed ||= target instanceof Element && target.matches("script, [rel=stylesheet]"));
  addEventListener("error", onError, { capture: true });
  addEventListener("load", () => {
    const reloads = Number(sessionStorage.getItem("reloads"));
    const shouldReload = hasFailed && reloads < MAX_RELOADS;
    sessionStorage.setItem("reloads", String(shouldReload ? reloads + 1 : 0));
    if (shouldReload) setTimeout(() => location.reload(), 100 * reloads);
  });
}
