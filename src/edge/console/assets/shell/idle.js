// Detects an unattended browser. The server cannot, because an open console keeps polling.

/** The time of the last input in each session. All tabs share it, and it outlasts a restart of the browser. */
const KEY = "lastInput";
const MINUTE = 60 * 1000;
const IDLE_TIMEOUT = 60 * MINUTE;
/** Longer than any session lasts. */
const KEPT_FOR = 24 * 60 * MINUTE;

/** @returns {Record<string, number>} */
const load = () => JSON.parse(localStorage.getItem(KEY) ?? "{}");

/** @param {string} id */
function store(id) {
  const recent = Object.entries(load()).filter(([, time]) => Date.now() - time < KEPT_FOR);
  localStorage.setItem(KEY, JSON.stringify({ ...Object.fromEntries(recent), [id]: Date.now() }));
}

/**
 * Returns true if a session has had no input for an hour. The first call starts that time.
 * @param {string} id
 */
export function isIdle(id) {
  const last = load()[id];
  if (last === undefined) store(id);
  return last !== undefined && Date.now() - last >= IDLE_TIMEOUT;
}

/**
 * Records input for the current session. Input doesn't revive one that is already idle.
 * @param {() => string | undefined} sessionId
 */
export function trackInput(sessionId) {
  const record = () => {
    const id = sessionId();
    if (id && !isIdle(id) && Date.now() - (load()[id] ?? 0) > MINUTE) store(id);
  };
  for (const type of ["pointerdown", "keydown", "wheel"])
    addEventListener(type, record, { capture: true, passive: true });
}
