// Runs one prom-client push or delete per JSON line on standard input, and prints "ok" or the error.
const { Agent } = require("node:http");
const { stdin, stdout } = require("node:process");
const { createInterface } = require("node:readline");
const { Gauge, Pushgateway, Registry } = require("prom-client");

const agent = new Agent({ keepAlive: true });

/**
 * @param {Record<"address" | "job" | "instance" | "help" | "city", string>
 *   & { value: number, gzip: boolean, verb: "push" | "pushAdd" | "delete" }} request
 */
async function send({ address, job, instance, help, city, value, gzip, verb }) {
  const registry = new Registry();
  new Gauge({ name: job, help, labelNames: ["city"], registers: [registry] }).set({ city }, value);
  const headers = gzip ? { "Content-Encoding": "gzip" } : {};
  const gateway = new Pushgateway(`http://${address}`, { agent, headers }, registry);
  await gateway[verb]({ jobName: job, groupings: { instance } });
}

createInterface({ input: stdin }).on("line", async (line) => {
  try {
    await send(JSON.parse(line));
    stdout.write("ok\n");
  } catch (error) {
    stdout.write(`${JSON.stringify(String(error))}\n`);
  }
});
