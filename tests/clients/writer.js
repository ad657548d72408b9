// The same as writer.py, with Node's libraries.
const { randomUUID } = require("node:crypto");
const { argv, stdin } = require("node:process");
const { createInterface } = require("node:readline");

async function exportTotals() {
  const { OTLPMetricExporter } = require("@opentelemetry/exporter-metrics-otlp-http");
  const { detectResources, envDetector } = require("@opentelemetry/resources");
  const { MeterProvider, PeriodicExportingMetricReader } = require("@opentelemetry/sdk-metrics");

  const provider = new MeterProvider({
    resource: detectResources({ detectors: [envDetector] }),
    readers: [new PeriodicExportingMetricReader({ exporter: new OTLPMetricExporter() })],
  });
  const meter = provider.getMeter("writer");
  const events = meter.createCounter("events");
  const calls = meter.createHistogram("call", { unit: "s" });
  for await (const line of createInterface(stdin)) {
    events.add(Number(line));
    calls.record(3);
    await provider.forceFlush().catch(console.error);
    console.log("sent");
  }
  await provider.shutdown();
}

/** @param {string} host */
async function pushTotals(host) {
  const { Counter, Histogram, Pushgateway } = require("prom-client");

  const gateway = new Pushgateway(
    `http://${host}/sum/${Math.floor(Date.now() / 1000)}-${randomUUID()}`,
  );
  const events = new Counter({ name: "events_total", help: "Events." });
  const calls = new Histogram({ name: "call_seconds", help: "Calls." });
  for await (const line of createInterface(stdin)) {
    events.inc(Number(line));
    calls.observe(3);
    await gateway.push({ jobName: "stock" }).catch(console.error);
    console.log("sent");
  }
}

if (argv[2]) {
  pushTotals(argv[2]);
} else {
  exportTotals();
}
