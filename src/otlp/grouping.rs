//! Finds the group of a resource.

use opentelemetry_proto::tonic::common::v1::KeyValue;

use super::attribute::put_value;
use super::labels::value_error;
use super::names::{is_valid_label_name, put_label_name};
use super::rejection::shown;
use crate::exposition::ParseRules;
use crate::group::{GroupingKey, INSTANCE, JOB};

const SERVICE_NAME: &str = "service.name";
const SERVICE_NAMESPACE: &str = "service.namespace";
const SERVICE_INSTANCE_ID: &str = "service.instance.id";

/// `--otlp.group-by`: the resource attributes that become grouping labels, with their label names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct GroupBy(Vec<(String, String)>);

impl GroupBy {
    /// Fails if an attribute has no usable label name, or the same as another.
    pub(crate) fn new(attributes: &[String]) -> Result<GroupBy, String> {
        let mut labels: Vec<(String, String)> = Vec::new();
        for attribute in attributes {
            let mut name = Vec::new();
            let key = if attribute == SERVICE_INSTANCE_ID { INSTANCE } else { attribute };
            put_label_name(&mut name, key);
            let name = String::from_utf8_lossy(&name).into_owned();
            let error = |what: &str| {
                format!("the attribute {} would be the label {name:?}, {what}", shown(attribute))
            };
            if !is_valid_label_name(name.as_bytes()) || [JOB, "le", "quantile"].contains(&&*name) {
                return Err(error("which is invalid or reserved"));
            }
            match labels.iter().find(|(_, other)| *other == name) {
                Some((other, _)) if other == attribute => {}
                Some((other, _)) => return Err(error(&format!("as would {}", shown(other)))),
                None => labels.push((attribute.clone(), name)),
            }
        }
        Ok(GroupBy(labels))
    }

    /// Whether keys get the label `instance`, so that every process may create a group.
    pub(crate) fn has_instance(&self) -> bool {
        self.0.iter().any(|(_, name)| name == INSTANCE)
    }

    /// The key of a resource with these attributes, or why it has none. An empty attribute is missing.
    pub(super) fn key(
        &self,
        attributes: &[KeyValue],
        rules: &ParseRules,
    ) -> Result<GroupingKey, String> {
        let text = |key: &str| {
            let mut value = Vec::new();
            if let Some(attribute) = attributes.iter().find(|it| it.key == key) {
                put_value(&mut value, attribute, rules.value_bytes_max);
            }
            let error = value_error(key, value.len(), rules);
            error.map_or_else(|| Ok(String::from_utf8_lossy(&value).into_owned()), Err)
        };
        let job = match (text(SERVICE_NAMESPACE)?, text(SERVICE_NAME)?) {
            (_, name) if name.is_empty() => {
                return Err("a resource has no service.name; set OTEL_SERVICE_NAME".to_owned());
            }
            (namespace, name) if namespace.is_empty() => name,
            (namespace, name) => format!("{namespace}/{name}"),
        };
        let mut labels = vec![(JOB.to_owned(), job)];
        for (attribute, name) in &self.0 {
            let value = text(attribute)?;
            if !value.is_empty() {
                labels.push((name.clone(), value));
            }
        }
        let key = GroupingKey::new(labels);
        let count = key.labels().len() + usize::from(key.get(INSTANCE).is_none());
        let error = rules
            .value_error(JOB.as_bytes(), key.job().len())
            .or_else(|| rules.labels_error(count));
        error.map_or(Ok(key), Err)
    }
}

/// A warning if the job has the name that SDKs make up, such as `unknown_service:node`.
pub(super) fn default_name_warning(key: &GroupingKey) -> Option<String> {
    key.job().split(['/', ':']).any(|part| part == "unknown_service").then(|| {
        "all programs without a service.name share this job; set OTEL_SERVICE_NAME".to_owned()
    })
}
