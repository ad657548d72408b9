"""The exports that quorumgate and Prometheus must translate alike, in OTLP's JSON encoding."""

from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]
DELTA, CUMULATIVE = 1, 2
NO_RECORDED_VALUE = 1


@dataclass
class Case:
    # One export after another, each with these metrics.
    exports: list[list[Json]]
    # The resource attributes other than `service.name`, which identifies the case.
    resource: Json = field(default_factory=dict)
    # Whether neither receiver stores a series.
    is_empty: bool = False


def any_value(value: object) -> Json:
    match value:
        case bool():
            return {"boolValue": value}
        case int():
            return {"intValue": str(value)}
        case float():
            return {"doubleValue": value}
        case str():
            return {"stringValue": value}
        case list():
            return {"arrayValue": {"values": [any_value(item) for item in value]}}
        case dict():
            return {"kvlistValue": {"values": attributes(value)}}
        case tuple((kind, text)):
            return {kind: text}
    return {}


def attributes(pairs: Json) -> list[Json]:
    return [{"key": key, "value": any_value(value)} for key, value in pairs.items()]


def number(value: float | str = 3, labels: Json | None = None, **more: object) -> Json:
    typed = {"asInt": str(value)} if isinstance(value, int) else {"asDouble": value}
    return typed | {"attributes": attributes(labels or {})} | more


def metric(kind: str, name: str, unit: str, points: tuple[Json, ...], **more: object) -> Json:
    return {"name": name, "unit": unit, kind: {"dataPoints": list(points)} | more}


def gauge(name: str, unit: str = "", *points: Json) -> Json:
    return metric("gauge", name, unit, points or (number(),))


def counter(name: str, unit: str = "", *points: Json, temporality: int = CUMULATIVE) -> Json:
    return metric("sum", name, unit, points or (number(),), aggregationTemporality=temporality, isMonotonic=True)


def up_down(name: str, unit: str = "", *points: Json, temporality: int = CUMULATIVE) -> Json:
    return metric("sum", name, unit, points or (number(-3),), aggregationTemporality=temporality)


def buckets(bounds: list[float], counts: list[int], **more: object) -> Json:
    return {"explicitBounds": bounds, "bucketCounts": counts, "count": sum(counts), "sum": 7.5} | more


def histogram(name: str, unit: str = "", *points: Json, temporality: int = CUMULATIVE) -> Json:
    points = points or (buckets([1], [2, 3], min=0.5, max=4),)
    return metric("histogram", name, unit, points, aggregationTemporality=temporality)


def scaled(scale: int, offset: int, counts: list[int], negative: list[int] | None = None, zeros: int = 0) -> Json:
    sides = {"positive": counts, "negative": negative or []}
    point = {"scale": scale, "zeroCount": zeros, "count": sum(counts + sides["negative"]) + zeros, "sum": 7.5}
    return point | {side: {"offset": offset, "bucketCounts": counts} for side, counts in sides.items()}


def exponential(name: str, unit: str = "", *points: Json, temporality: int = CUMULATIVE) -> Json:
    points = points or (scaled(0, 0, [1]),)
    return metric("exponentialHistogram", name, unit, points, aggregationTemporality=temporality)


def summary(name: str, unit: str = "", *points: Json) -> Json:
    quantiles = [{"quantile": share, "value": 4 * share} for share in (0, 0.5, 0.999, 1)]
    return metric("summary", name, unit, points or ({"count": 5, "sum": 7.5, "quantileValues": quantiles},))


# The three rules for suffixes: a ratio, a total, and neither.
KINDS = gauge, counter, exponential
UNITS = [
    *("", "d", "h", "min", "s", "ms", "us", "ns", "By", "KiBy", "MiBy", "GiBy", "TiBy", "KBy", "kBy", "MBy", "GBy"),
    *("TBy", "m", "V", "A", "J", "W", "g", "Cel", "Hz", "1", "%", "bit", "seconds", "S", "widgets", "total", "ratio"),
    *("By/s", "By/m", "m/h", "1/d", "g/w", "By/mo", "J/y", "By/min", "By/ms", "/s", "s/", "1/s", "m/s/s", "m/s2"),
    *("{row}", "{row}/s", "By/{row}", "{a}/{b}", "By{sent}", " By / s ", "a b", "a.b", "a__b", "_a_", "a:b", "[in_i]"),
    *("°C", "µs", "$", "10*3", "s/$", "$/s"),
]
# `{}` becomes a word that depends on the kind, since one name has one type in all groups.
NAMES = [
    *(("{}.plain", ""), ("{}.Camel-Case/x y", ""), ("{}..a__b", ""), ("_{}_", ""), ("__{}", ""), (".{}.", "s")),
    *(("2{}", ""), ("2.{}", "s"), ("{}:rule:sum", ""), (":{}", ""), ("{}.größe", ""), ("{}.温度", "Cel")),
    *(("{}.a.total", ""), ("total.{}.b", "By"), ("{}.total.c.total", "s"), ("{}.subtotal", ""), ("{}.d_total", "1")),
    *(("{}.e.seconds", "s"), ("seconds.{}.f", "s"), ("{}.g.milliseconds", "s"), ("{}.h.Seconds", "s")),
    *(("{}.i.ratio", "1"), ("ratio.{}.j", "1"), ("{}.k.bytes.total", "By"), ("{}.l.total.bytes", "By")),
    *(("{}.m.bytes.per.second", "By/s"), ("{}.n.bytes", "By/s"), ("{}.o.second", "By/s"), ("{}.p_per_second", "1/s")),
    *(("{}.q.count", ""), ("{}.r.sum", ""), ("{}.s.bucket", ""), ("{}.t.created", ""), ("{}.u.info", "")),
]
LABELS: list[Json] = [
    {"a.b": "x", "a_b": "y", "2nd": "z"},
    {"a_b": "1", "a/b": "2", "a.b": "3", "a-b": "4"},
    {"a.b": "x", "a_b": "x"},
    {"a.b": "", "a_b": "y"},
    {"a.b": "x", "a_b": ""},
    *({key: "x"} for key in ("Upper.Case", "a..b", "a__b", "a:b", "a b", "a.", "größe", "x温度", "9", "_a", ".a")),
    *({key: "x"} for key in ("service.name", "le", "quantile", "job", "otel.scope.name")),
    *({"text": text} for text in ("", " ", 'a"b\\c\nd', "größe 温度 🙂", "a;b", "<&>")),
    *({"typed": value} for value in (True, False, 0, -7, 2**63 - 1, None, ("bytesValue", "AAEC/w=="))),
    *({"double": value} for value in (0.0, 1.0, -1.5, 0.1, 1e-6, 1e-7, 123456789.125, 1e20, 1e21, 1.5e300)),
    *({"double": ("doubleValue", text)} for text in ("NaN", "Infinity", "-Infinity")),
    *({"list": items} for items in ([], ["a", "b"], [1, 2.5, 3.0, 1e21, True, None], [["a"], []], ['"\n<&>é\u2028'])),
    {"list": [("bytesValue", "AAEC/w==")]},
    *({"map": pairs} for pairs in ({}, {"b": 1, "a": "x"}, {"a": {"b": [1]}})),
]
VALUES = [
    *(gauge("value", "", number(value)) for value in (0, -1, 0.1, 2**63 - 1, 5e-324, 1.7e308)),
    *(gauge("value", "", number(value)) for value in ("NaN", "Infinity", "-Infinity")),
    *(counter("amount", "", number(value)) for value in (0, 0.25, 2**53 + 1)),
    gauge("value", "", number(1, {"n": "a"}), number(2, {"n": "b"}), number(3), number(4, {"m": "a"})),
    gauge("value", "", number(1, {"n": "a"}), number(2, {"n": "b"}, flags=NO_RECORDED_VALUE)),
    histogram("classic", "", buckets([], [4])),
    histogram("classic", "", buckets([], [], count=4)),
    histogram("classic", "", buckets([1, 2], [0, 0, 0], sum=0)),
    histogram("classic", "", buckets([-1.5, 0, 1e-9, 0.1, 1e6, 1e21], [1, 0, 2, 0, 3, 4, 5], sum=-2)),
    *(exponential("native", "", scaled(scale, -3, [1, 0, 2, 3, 0, 0, 0, 0, 4])) for scale in (-4, -1, 0, 3, 8, 9, 11)),
    exponential("native", "", scaled(20, 613377, [1])),
    exponential("native", "", scaled(20, -4098, [1, 2, 3, 4])),
    exponential("native", "", scaled(2, 5, [0, 0, 1, 0], [2, 0, 3], zeros=4)),
    exponential("native", "", scaled(2, 0, [], zeros=4)),
    exponential("native", "", scaled(2, 0, []) | {"sum": 0}),
    summary("quantiles", "", {"count": 5, "sum": -1}),
]


def sequences(temporality: int) -> list[list[Json]]:
    """For each kind that has a temporality, the metrics of two exports."""
    points = {
        counter: (number(2), number(3.5)),
        up_down: (number(2), number(-5)),
        histogram: (buckets([1, 2], [1, 0, 2]), buckets([1, 2], [3, 4, 5])),
        exponential: (scaled(3, -2, [1, 2, 3], [4], zeros=1), scaled(1, 0, [5, 6], [7], zeros=2)),
    }
    return [
        [kind(f"twice.{kind.__name__}", "s", point, temporality=temporality) for point in pair]
        for kind, pair in points.items()
    ]


def cases() -> list[Case]:
    single = [
        counter("rows.copied", "{row}"),
        counter("total.bytes.sent", "By"),
        histogram("step.duration", "s"),
        gauge("disk.speed", "By/s"),
        gauge("cache.fill", "1"),
        *(gauge("labelled", "", number(3, labels)) for labels in LABELS),
        *(kind(f"other.{kind.__name__}", unit) for kind in (up_down, histogram, summary) for unit in ("1", "By/s")),
        *VALUES,
    ]
    words = {kind: kind.__name__ for kind in KINDS}
    resources: list[Json] = [
        {"service.namespace": "shop"},
        # No case has an empty namespace: OpenTelemetry treats it as absent, while Prometheus makes the job "/name".
        {"service.instance.id": "a1", "host.name": "h", "telemetry.sdk.language": "python"},
    ]
    return [
        *(Case([[one]]) for one in single),
        *(Case([[kind(f"{word}{n}", unit) for kind, word in words.items()]]) for n, unit in enumerate(UNITS)),
        *(Case([[kind(name.format(word), unit) for kind, word in words.items()]]) for name, unit in NAMES),
        *(Case([[one] for one in two]) for two in sequences(CUMULATIVE)),
        # Prometheus stores a delta as it is, so only the first one is comparable.
        *(Case([[first]]) for first, _ in sequences(DELTA)),
        Case([[gauge("value", "", number(value))] for value in (5, 2)]),
        *(Case([[gauge("value")]], resource) for resource in resources),
        Case([[gauge("value", "", number(flags=NO_RECORDED_VALUE))]], is_empty=True),
        Case([[counter("amount", temporality=0)]], is_empty=True),
        Case([[exponential("native", "", scaled(-5, 0, [1]))]], is_empty=True),
    ]
