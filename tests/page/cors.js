// Pushes from pages of other origins, with --web.cors.origin.

const assert = require("node:assert/strict");
const { createHash } = require("node:crypto");
const { after, before, describe, it } = require("node:test");
const { TIMEOUT_MS, configFile, eventually, launch, read, replicas, site } = require("./stage.js");

const WEB = "basic_auth_users: {u: $2b$04$SwaVxCnV122tDXAWDbCOtu.vfZruhT5Tg4DR2lT.cA9Hbr75vNVGW}\n";
const AUTH = `
principals:
  - {name: page, users: [u], tokens_sha256: [${createHash("sha256").update("t").digest("hex")}]}
rules:
  - {principals: [page], verbs: [push], jobs: [page-*]}
  - {principals: [page], verbs: [delete, admin], jobs: ["*"]}
  - {principals: [anonymous], verbs: [push], jobs: [beacon]}
  - {principals: [anonymous], verbs: [read]}
`;
const TOKEN = { Authorization: "Bearer t" };

/** @param {string} job */
function otlp(job) {
  const resource = { attributes: [{ key: "service.name", value: { stringValue: job } }] };
  const dataPoints = [{ asInt: "1", timeUnixNano: `${Date.now()}000000` }];
  const metrics = [{ name: "level", gauge: { dataPoints } }];
  return JSON.stringify({ resourceMetrics: [{ resource, scopeMetrics: [{ metrics }] }] });
}

describe("a page of another origin", () => {
  /** @type {import("playwright-core").Page} */
  let page;
  /** @type {import("./stage.js").Gate} */
  let gate;
  let allowed = "";
  const browser = launch();
  after(async () => (await browser).close());
  before(async () => {
    allowed = await site("<html>");
    [gate] = await replicas(1, "/prefix", [
      `--web.cors.origin=${allowed}`,
      `--web.config.file=${configFile(WEB)}`,
      `--auth.config.file=${configFile(AUTH)}`,
      "--web.enable-lifecycle",
      "--otlp.enable",
      "--add.default-job=page-default",
      "--push.timestamps=strip",
    ]);
    page = await (await browser).newPage();
    page.setDefaultTimeout(TIMEOUT_MS);
  });

  /** Checks what the page can read. @param {string} path @param {RegExp} expected */
  const responds = (path, expected, request = {}) =>
    eventually(async () => {
      const body = "# TYPE clicks counter\nclicks 1\n";
      const seen = await page.evaluate(
        async ({ url, ...init }) => {
          const response = await fetch(url, init).catch(() => undefined);
          if (!response) return "blocked";
          const code = response.headers.get("X-Quorumgate-Error");
          return `${response.status} ${code} ${await response.text()}`;
        },
        { url: gate.url + path, method: "PUT", headers: TOKEN, body, ...request },
      );
      assert.match(seen, expected, `${path}: ${seen}`);
    });
  /** @param {string} job */
  const isStored = async (job) => (await read(gate, "metrics")).includes(`job="${job}"`);

  it("pushes in every way, with a token or a password", async () => {
    await page.goto(allowed);
    const password = { Authorization: `Basic ${btoa("u:p")}`, "X-Pushgateway-TTL": "1h" };
    for (const [n, mode] of [
      "",
      "/",
      "add/",
      "set/",
      `sum/${Math.floor(Date.now() / 1000)}-a/`,
    ].entries()) {
      const path = `${mode}metrics/job/page-${n}`;
      await responds(path, /^200/);
      await responds(path, /^200/, { method: "POST", headers: password, credentials: "include" });
      assert.ok(await isStored(`page-${n}`), mode);
    }
    await responds("metrics", /^200/);
    const headers = { ...TOKEN, "Content-Type": "application/json" };
    await responds("v1/metrics", /^200/, { method: "POST", headers, body: otlp("page-otlp") });
    assert.ok(await isStored("page-otlp"));
    await page.evaluate(
      ([url, body]) => navigator.sendBeacon(url, new Blob([body], { type: "application/json" })),
      [`${gate.url}v1/metrics`, otlp("beacon")],
    );
    await eventually(async () => assert.ok(await isStored("beacon")));
  });

  it("reads errors and warnings", async () => {
    await page.goto(allowed);
    await responds("metrics/job/page-a", /^200 null .*timestamp/, { body: "m 1 5\n" });
    await responds("metrics/job/page-a", /^400 .*parsing error/, { body: "m x\n" });
    await responds("metrics/job/page-a", /^401 unauthorized/, { headers: {} });
    await responds("metrics/job/other", /^403 forbidden.*may not/, { credentials: "include" });
    await responds("metrics/job//a/b", /^400 .*job name is required/);
    await responds("metrics/job/100%", /^400 .*%25/s);
    await responds("wrong/metrics/job/page-a", /^404 .*cause/s);
    await responds("v1/metrics", /^415 .*Content-Type/s, { method: "POST" });
  });

  it("cannot delete or administer, or push unless its origin is allowed", async () => {
    await page.goto(allowed);
    await responds("metrics/job/page-kept", /^200/);
    await responds("metrics/job/page-kept", /^blocked/, { method: "DELETE" });
    await responds("api/v1/admin/wipe", /^blocked/);
    await responds("-/quit", /^blocked/, { method: "POST" });
    await page.goto(await site("<html>"));
    await responds("metrics/job/page-other", /^blocked/);
    assert.deepEqual([await isStored("page-kept"), await isStored("page-other")], [true, false]);
  });
});
