//! Parses the `OpenMetrics` exemplar at the end of a sample line: `# {trace_id="a"} 0.5 1700000000`.

use prost::Message as _;

use super::Parser;
use super::families::{Position, Target};
use super::lexer::{LineResult, NameKind};
use super::openmetrics::timestamp_of;
use super::value::Role;
use crate::exposition::alterations::Alteration;
use crate::exposition::flat::{FlatBody, Label};
use crate::exposition::float::parse_float_bytes;
use crate::exposition::goquote::quote;
use crate::exposition::meter::LABEL_BYTES;
use crate::exposition::protobuf::count_parts;
use crate::exposition::{ParseError, ParseRules};
use crate::pb::client::{Exemplar, Metric};

/// The most characters in the label names and values of an exemplar. Prometheus drops longer ones.
const LABEL_CHARACTERS_MAX: usize = 128;

impl Parser<'_, '_> {
    /// Parses an exemplar through the end of its line, if one is next, and returns whether one was.
    pub(super) fn exemplar(&mut self, target: Target, position: Position) -> LineResult<bool> {
        let mut ahead = self.lexer.clone();
        let mut skip = |token: &[u8]| {
            ahead.skip_blanks();
            ahead.skip(token)
        };
        if !(skip(b"#") && skip(b"{")) {
            return Ok(false);
        }
        self.lexer = ahead;
        self.exemplar_labels()?;
        let value = Some(self.exemplar_number("value")?);
        let has_time = self.lexer.peek()? != b'\n';
        let seconds = has_time.then(|| self.exemplar_number("timestamp")).transpose()?;
        let rest = self.lexer.rest_of_line()?;
        if !rest.is_empty() {
            return Err(format!("spurious string after exemplar: {}", quote(rest)).into());
        }

        let label: Vec<_> =
            self.families.out.body.labels.drain(self.first_label..).map(Label::to_pair).collect();
        let texts = label.iter().flat_map(|label| [label.name(), label.value()]);
        let bytes = label.len() * LABEL_BYTES + texts.clone().map(str::len).sum::<usize>();
        self.families.out.count_parts(1 + label.len())?;
        self.families.out.charge(size_of::<Exemplar>() + bytes)?;
        let is_long = texts.flat_map(str::chars).count() > LABEL_CHARACTERS_MAX;
        let timestamp = seconds.and_then(timestamp_of);
        let is_bucket = matches!(target.role, Role::Value | Role::Bucket) && self.bound.is_some();
        let alteration = match exemplar_slot(self.families.metric_mut(position)?, is_bucket) {
            None => Alteration::MisplacedExemplar,
            Some(_) if is_long => Alteration::LongExemplar,
            Some(_) if has_time && timestamp.is_none() => Alteration::ExemplarTime,
            Some(slot) => {
                *slot = Some(Box::new(Exemplar { label, value, timestamp }));
                return Ok(true);
            }
        };
        self.families.alter(target.family, alteration);
        Ok(true)
    }

    /// Parses from after the opening brace through the closing one.
    fn exemplar_labels(&mut self) -> LineResult<()> {
        self.first_label = self.families.out.body.labels.len();
        loop {
            self.lexer.skip_blanks();
            if self.lexer.skip(b"}") {
                self.lexer.skip_blanks();
                return Ok(());
            }
            let name = self.lexer.name(NameKind::Label)?;
            self.lexer.skip_blanks();
            if name.bytes.is_empty() || !self.lexer.skip(b"=") {
                return Err(self.family_error("invalid label in an exemplar of metric"));
            }
            self.label(name)?;
            self.lexer.skip(b",");
        }
    }

    /// Parses a number and the blanks after it.
    fn exemplar_number(&mut self, what: &str) -> LineResult<f64> {
        let token = self.lexer.until_whitespace()?;
        self.lexer.skip_blanks();
        let invalid = || format!("expected float as exemplar {what}, got {}", quote(token)).into();
        parse_float_bytes(token).ok_or_else(invalid)
    }
}

/// Counts each series that has exemplars against its limit, exactly as in a protobuf body.
pub(super) fn check_limit(body: &FlatBody<'_>, rules: &ParseRules) -> Result<(), ParseError> {
    let metrics = body.series().filter_map(|series| series.value.metric());
    metrics
        .filter(|metric| has_exemplar(metric))
        .try_for_each(|metric| rules.check_buckets(count_parts(&metric.encode_to_vec())))
}

fn has_exemplar(metric: &Metric) -> bool {
    let mut buckets = metric.histogram.iter().flat_map(|histogram| &histogram.bucket);
    metric.counter.as_ref().is_some_and(|counter| counter.exemplar.is_some())
        || buckets.any(|bucket| bucket.exemplar.is_some())
}

/// Where the exemplar of the line that was just added to `metric` is stored, if anywhere.
fn exemplar_slot(metric: &mut Metric, is_bucket: bool) -> Option<&mut Option<Box<Exemplar>>> {
    if let Some(counter) = &mut metric.counter {
        return Some(&mut counter.exemplar);
    }
    let bucket = metric.histogram.as_mut().filter(|_| is_bucket)?.bucket.last_mut()?;
    Some(&mut bucket.exemplar)
}
