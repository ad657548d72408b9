// Measures how long a new tab takes to show each page, with few groups and with many.

const assert = require("node:assert/strict");
const { launch, push, replicas } = require("./stage.js");

const SIZES = [100, 100_000];
const ROUNDS = 9;
/** A minimal document, to measure the browser's own overhead. */
const BASELINE = "-/healthy";
const VIEWS = {
  "one word of text, for comparison": BASELINE,
  "first view": "",
  "a search": "?filter=host-7",
  "by size, from the middle": "?sort=size&from=50000",
  "a search inside metrics": "?filter=step=4&deep=1",
  "only failing": "?failed=1",
  jobs: "?view=jobs",
};

/** @param {number} groups */
async function filled(groups) {
  const [gate] = await replicas(1);
  const body = [1, 2, 3, 4].map((step) => `seconds{step="${step}"} 1\n`).join("");
  const client = async (/** @type {number} */ first) => {
    for (let n = first; n < groups; n += 64) {
      const result = `batch_job_success ${Number(n % 10 > 0)}\n`;
      await push(gate, { job: `job-${n % 1000}`, instance: `host-${n}` }, body + result);
    }
  };
  await Promise.all(Array.from({ length: 64 }, (_, first) => client(first)));
  return gate;
}

/** Runs in the browser: time until the page is loaded and painted, and the server's share. */
async function times() {
  const paint = () => performance.getEntriesByName("first-contentful-paint")[0];
  while (!paint()) await new Promise(requestAnimationFrame);
  const [load] = /** @type {PerformanceNavigationTiming[]} */ (
    performance.getEntriesByType("navigation")
  );
  return [Math.max(paint().startTime, load.loadEventEnd), load.responseStart - load.requestStart];
}

/** @param {number[]} values */
const median = (values) => Math.round(values.sort((a, b) => a - b)[values.length >> 1]);

async function main() {
  const gates = await Promise.all(SIZES.map(filled));
  const browser = await launch();
  const context = await browser.newContext();
  // Keeps the window open, so that its startup time is not measured.
  await context.newPage();
  console.log(
    `| view | ${SIZES.map((n) => `${n.toLocaleString("en")} groups | the gateway's part`).join(" | ")} |`,
  );
  console.log(`|---|${"---:|---:|".repeat(SIZES.length)}`);
  for (const [name, query] of Object.entries(VIEWS)) {
    /** @type {number[][]} */
    const rounds = [];
    while (rounds.length < ROUNDS) {
      const round = [];
      for (const gate of gates) {
        const page = await context.newPage();
        await page.goto(gate.url + query);
        round.push(...(await page.evaluate(times)));
        assert.ok(query === BASELINE || (await page.locator("tbody tr").count()));
        await page.close();
      }
      rounds.push(round);
    }
    const cells = rounds[0].map((_, at) => `${median(rounds.map((round) => round[at]))} ms`);
    console.log(`| ${name} | ${cells.join(" | ")} |`);
  }
  await browser.close();
}

main();
