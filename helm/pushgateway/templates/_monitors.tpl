{{- /* The kind of object that serviceMonitor creates, or nothing. A Prometheus selects each kind separately, so an upgrade keeps it. */}}
{{- define "pushgateway.monitorKind" -}}
{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
{{- $kind := $monitor.kind }}
{{- $api := "monitoring.coreos.com/v1alpha1" }}
{{- $mayHaveScrapeConfig := and (not $kind) (.Capabilities.APIVersions.Has (printf "%s/ScrapeConfig" $api)) }}
{{- if and $mayHaveScrapeConfig (include "pushgateway.argoCD" .) }}
{{- fail "\n\nserviceMonitor.kind: under Argo CD the chart cannot look up which kind of monitor you have. Set it to the kind that the application has now, ServiceMonitor or ScrapeConfig, or else to the one that your Prometheus selects.\n" }}
{{- else if and $mayHaveScrapeConfig .Release.IsUpgrade }}
{{- $namespace := $monitor.namespace | default (include "pushgateway.namespace" .) }}
{{- $kind = (lookup $api "ScrapeConfig" $namespace (include "pushgateway.fullname" .)).kind }}
{{- end }}
{{- $kind | default "ServiceMonitor" }}
{{- end }}
{{- end }}

{{- /* Metadata of an object that a Prometheus selects by label. As in the community's chart, podLabels and additionalLabels take precedence. */}}
{{- define "pushgateway.monitorMetadata" -}}
{{- $metadata := include "pushgateway.metadata" (dict "root" .root "namespace" .values.namespace) | fromYaml }}
{{- $_ := mergeOverwrite $metadata.labels (.root.Values.podLabels | default dict) (.values.additionalLabels | default dict) }}
{{- toYaml $metadata }}
{{- end }}

{{- /* A regular expression for the target labels that describe one replica or endpoint, and not the Service. */}}
{{- define "pushgateway.replicaTargetLabels" -}}
{{- $podLabels := "statefulset_kubernetes_io_pod_name|apps_kubernetes_io_pod_index|controller_revision_hash|topology_.+" }}
{{- $pod := printf "name|uid|ip|host_ip|node_name|ready|phase|container_id|container_image|annotation.+|label(present)?_(%s)" $podLabels }}
{{- $endpoint := "address_.+|endpoint_.+|hostname|node_name|ready|name" }}
{{- printf "pod|container|endpoint|__meta_kubernetes_(node_.+|pod_(%s)|endpoint(slice)?_(%s))" $pod $endpoint }}
{{- end }}

{{- /* Not empty if the release has the name of the community's Service, but not its app.kubernetes.io/name label. */}}
{{- define "pushgateway.nameLabelDiffers" -}}
{{- $old := "prometheus-pushgateway" }}
{{- if and (not .Values.nameOverride) (ne .Chart.Name $old) (contains $old (include "pushgateway.fullname" .)) }}true{{ end }}
{{- end }}

{{- /* The label is part of the StatefulSet's selector, so only a new release can choose it. */}}
{{- define "pushgateway.refuseNameLabel" -}}
{{- if and .Release.IsInstall (include "pushgateway.nameLabelDiffers" .) }}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" (include "pushgateway.namespace" .) "").items }}
{{- if toJson .spec | contains `"app.kubernetes.io/name":"prometheus-pushgateway"` }}
{{- fail (printf "\n\nnameOverride: the NetworkPolicy %s selects app.kubernetes.io/name=prometheus-pushgateway, which this release would not match. Set nameOverride to prometheus-pushgateway, or to %s if that is intended.\n" .metadata.name $.Chart.Name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
