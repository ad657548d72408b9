// What the page does beyond showing: it stays up to date, deletes, copies, and follows keys.
// All markup comes from the server; nothing here makes any of a text.

const REFRESH_MS = 2000;
const TYPING_MS = 150;
const PATIENCE_MS = 15_000;
const TOAST_MS = 4000;

/** @type {(selector: string, root?: ParentNode) => HTMLElement[]} */
const all = (selector, root = document) => Array.from(root.querySelectorAll(selector));

/** @param {string} selector @param {ParentNode} root */
function one(selector, root = document) {
  const [found] = all(selector, root);
  if (!found) throw new Error(`the answer is not the page that was expected (no ${selector})`);
  return found;
}

/** @param {string} selector */
const boxes = (selector) => /** @type {HTMLInputElement[]} */ (all(selector));
const selected = () => all("tr[data-path]").filter((row) => row.querySelector(":checked"));
const question = /** @type {HTMLDialogElement} */ (one("#question"));
/** @param {unknown} error */
const why = (error) => (error instanceof Error ? error.message : String(error));
/** Without a password that the address may hold, which requests refuse and commands must not show. */
const base = new URL(".", location.origin + location.pathname).href;

let toastTimer = 0;
/** @param {string} text @param {boolean} stays until the next click */
function say(text, stays = false) {
  one("#toast").textContent = text;
  clearTimeout(toastTimer);
  if (text && !stays) toastTimer = window.setTimeout(() => say(""), TOAST_MS);
}

// Staying up to date

/**
 * Changes only what differs, so that focus, typed text and marked text stay.
 * @param {Node} old @param {Node} fresh
 */
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeName !== fresh.nodeName) {
    old.parentNode?.replaceChild(fresh, old);
  } else if (old instanceof Element && fresh instanceof Element) {
    for (const name of old.getAttributeNames()) {
      if (!fresh.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const { name, value } of fresh.attributes) {
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    const [olds, freshs] = [[...old.childNodes], [...fresh.childNodes]];
    for (const [at, child] of freshs.entries()) {
      if (olds[at]) patch(olds[at], child);
      else old.append(child);
    }
    for (const child of olds.slice(freshs.length)) child.remove();
  } else {
    old.nodeValue = fresh.nodeValue;
  }
}

/** Which metrics were opened or folded. A browser may forbid storage: then until the next load. */
const folds = (() => {
  try {
    return sessionStorage;
  } catch {
    return /** @type {Record<string, string>} */ ({});
  }
})();
/** @param {Element} details */
const foldKey = (details) => `open ${one("code", details).textContent}`;

/** Puts in what only the browser knows. @param {Document} page */
function adapt(page) {
  for (const place of all("[data-base]", page)) place.textContent = base.replaceAll("'", "%27");
  for (const details of all("details", page)) {
    const open = folds[foldKey(details)];
    if (open) details.toggleAttribute("open", open === "true");
  }
}

/** @param {Document} page */
function show(page) {
  adapt(page);
  patch(one("#cluster"), one("#cluster", page));
  document.title = page.title;
  // Rows must not move under somebody who chooses what to delete.
  if (question.open || selected().length > 0) return;
  /** @param {Element | null | undefined} row */
  const linkOf = (row) => row?.querySelector("a.name")?.getAttribute("href");
  const focused = document.activeElement;
  const link = linkOf(focused?.closest("tr"));
  patch(one("#content"), one("#content", page));
  const row = link && all("tbody tr").find((row) => linkOf(row) === link);
  if (row && focused) one(focused.localName, row).focus({ preventScroll: true });
}

// Unlike fetch, it parses the answer itself, so the policy can forbid every way from text to markup.
const request = new XMLHttpRequest();
let timer = 0;
let updated = new Date();

/** @param {() => void} step @param {number} ms */
function next(step, ms) {
  clearTimeout(timer);
  timer = window.setTimeout(step, ms);
}

function tick() {
  if (boxes("#live")[0]?.checked && !document.hidden) refresh();
}

/** Asks for what the address names, in the place of any request that is under way. */
function refresh() {
  clearTimeout(timer);
  const begun = performance.now();
  request.open("GET", `${location.search || "?"}&bare=1`);
  request.responseType = "document";
  request.timeout = PATIENCE_MS;
  request.onloadend = () => {
    const { status, responseXML } = request;
    const offline = one("#offline");
    try {
      if (status === 400) throw new Error("the search is too long");
      if (!responseXML)
        throw new Error(status ? `the gateway answers ${status}` : "the gateway does not answer");
      show(responseXML);
      updated = new Date();
      offline.hidden = true;
    } catch (error) {
      const text = `Not updated since ${updated.toLocaleTimeString()}: ${why(error)}.`;
      if (offline.textContent !== text) offline.textContent = text;
      offline.hidden = false;
      document.title = "Not updated · quorumgate";
    }
    // A view that costs the gateway much is asked for less often.
    next(tick, REFRESH_MS + Math.min(2 * (performance.now() - begun), PATIENCE_MS));
  };
  request.send();
}

/** @param {string} address */
function go(address) {
  history.replaceState(null, "", address);
  selectAll(false);
  refresh();
}

let typingTimer = 0;
/** @param {HTMLFormElement} form @param {number} ms */
function search(form, ms) {
  clearTimeout(typingTimer);
  typingTimer = window.setTimeout(() => {
    const query = new URLSearchParams();
    for (const [name, value] of new FormData(form)) if (value) query.set(name, String(value));
    go(`?${query}`);
  }, ms);
}

// Selecting and deleting

function showSelection() {
  const [head] = boxes("#pick-all");
  if (!head) return;
  const count = selected().length;
  head.checked = count === all("tr[data-path]").length;
  head.indeterminate = count > 0 && !head.checked;
  one("#selection").hidden = count === 0;
  one("#selected").textContent = `${count} selected`;
}

/** @param {boolean} checked */
function selectAll(checked) {
  for (const box of boxes(".pick input")) box.checked = checked;
  showSelection();
}

/** @param {string} title @param {HTMLElement[]} subjects @returns {Promise<boolean>} */
function ask(title, subjects) {
  one("#question-title").textContent = title;
  const items = subjects.map((subject) => {
    const item = document.createElement("li");
    item.append(...subject.cloneNode(true).childNodes);
    return item;
  });
  one("#question-list").replaceChildren(...items);
  question.returnValue = "";
  question.showModal();
  return new Promise((resolve) => {
    question.onclose = () => resolve(question.returnValue === "yes");
  });
}

/** @param {string} method @param {string[]} paths @param {string} what */
async function change(method, paths, what) {
  say(`Deleting ${what}…`, true);
  let done = 0;
  try {
    for (const path of paths) {
      const answer = await fetch(base + path, { method, signal: AbortSignal.timeout(PATIENCE_MS) });
      // Not any success: a proxy's page for logging in is one, too.
      if (answer.status !== 202)
        throw new Error(`${answer.status} ${(await answer.text()).slice(0, 500)}`);
      done += 1;
    }
    say(`Deleted ${what}.`);
  } catch (error) {
    say(
      `Deleting was not confirmed${done ? ` after ${done} of ${what}` : ""}: ${why(error)}`,
      true,
    );
  }
  selectAll(false);
  refresh();
}

/** @param {number} count */
const groupCount = (count) => (count === 1 ? "1 group" : `${count} groups`);

/** @param {HTMLElement[]} groups */
async function remove(groups) {
  const paths = groups.flatMap((group) => group.dataset.path ?? []);
  const what = groupCount(paths.length);
  const names = groups.map((group) => one(".name", group));
  if (await ask(`Delete ${what}?`, names)) await change("DELETE", paths, what);
}

/** @param {HTMLElement} button */
async function removeMatching(button) {
  // A field's default is what the list was made for.
  if (boxes(".fields input").some((field) => field.value.trim() !== field.defaultValue.trim())) {
    say("The list is not yet of what you have typed. Look at it, and try again.");
    return search(/** @type {HTMLFormElement} */ (one("form.fields")), 0);
  }
  const { query, found } = button.dataset;
  if (!(await ask(`Delete all that match, ${found} at the moment?`, [one("#meant")]))) return;
  say(`Deleting ${found}…`, true);
  try {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    const answer = await fetch(`${base}api/v1/groups${query}`, { method: "DELETE", signal });
    const { data, error } = await answer.json().catch(() => ({ error: answer.statusText }));
    if (!data) throw new Error(`${answer.status} ${error}`);
    say(data.warning ?? `Deleted ${groupCount(data.count)}.`);
  } catch (error) {
    say(`Deleting was not confirmed: ${why(error)}`, true);
  }
  refresh();
}

/** @param {HTMLElement} code */
async function copy(code) {
  try {
    await navigator.clipboard.writeText(code.textContent ?? "");
    say("Copied.");
  } catch {
    // Over plain HTTP there is only the old way.
    getSelection()?.selectAllChildren(code);
    say(document.execCommand("copy") ? "Copied." : "Marked: copy it with your keyboard.");
  }
}

/** @type {Record<string, (button: HTMLElement) => unknown>} */
const ACTIONS = {
  clear: () => selectAll(false),
  copy: (button) => copy(one("code", button.parentElement ?? button)),
  delete: (button) => remove(all("[data-path]").filter((group) => group.contains(button))),
  "delete-matching": removeMatching,
  "delete-selected": () => remove(selected()),
  wipe: async () => {
    const sure = await ask("Delete all groups, also those that are not shown?", [one("#totals")]);
    if (sure) await change("PUT", ["api/v1/admin/wipe"], "all groups");
  },
};

// Events

/** @param {KeyboardEvent | MouseEvent} event */
const isForBrowser = (event) => event.ctrlKey || event.metaKey || event.altKey;

/** What a key does where the focus is, if anything. @param {string} key @param {HTMLElement} at */
function meaning(key, at) {
  const stops = all("#filter, .list tbody tr");
  const here = stops.findIndex((stop) => stop.contains(at));
  const group = all("tr[data-path]").find((row) => row.contains(at));
  /** @param {HTMLElement | undefined} stop */
  const moveTo = (stop) => stop && (() => (stop.querySelector("a") ?? stop).focus());
  if (key === "/" && here !== 0) return moveTo(stops[0]);
  if (key === "ArrowDown" && here >= 0) return moveTo(stops[here + 1]);
  if (key === "ArrowUp" && here >= 0) return moveTo(stops[here - 1]);
  if (key === "Escape" && selected().length > 0) return () => selectAll(false);
  if (key === " " && group && at.matches("a")) return () => one("input", group).click();
  if (key === "Delete" && here !== 0 && selected().length > 0) return () => remove(selected());
  if (key === "Delete" && group) return () => remove([group]);
  return undefined;
}

document.addEventListener("keydown", (event) => {
  if (question.open || isForBrowser(event) || !(event.target instanceof HTMLElement)) return;
  const act = meaning(event.key, event.target);
  if (!act) return;
  event.preventDefault();
  act();
});

document.addEventListener("click", (event) => {
  const { target } = event;
  if (!(target instanceof HTMLElement)) return;
  if (target.id !== "toast") say("");
  ACTIONS[target.dataset.action ?? ""]?.(target);
  const details = target.closest("summary")?.closest("details");
  if (details) folds[foldKey(details)] = String(!details.open);
  if (target.matches("a[data-stay]") && !isForBrowser(event) && !event.shiftKey) {
    event.preventDefault();
    go(target.getAttribute("href") ?? "?");
  }
});

document.addEventListener("input", ({ target }) => {
  if (!(target instanceof HTMLInputElement)) return;
  if (target.form) search(target.form, TYPING_MS);
  else if (target.id === "live") tick();
  else if (target.id === "pick-all") selectAll(target.checked);
  else showSelection();
});

document.addEventListener("submit", (event) => {
  if (!(event.target instanceof HTMLFormElement) || question.open) return;
  event.preventDefault();
  search(event.target, 0);
});

document.addEventListener("visibilitychange", tick);
document.documentElement.classList.add("script");
adapt(document);
next(tick, REFRESH_MS);
