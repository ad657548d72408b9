{{- /* The kind of object that serviceMonitor creates, or nothing. A Prometheus selects each kind separately, so an upgrade keeps it. */}}
{{- define "pushgateway.monitorKind" -}}
{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
{{- $kind := $monitor.kind }}
{{- $api := "monitoring.coreos.com/v1alpha1" }}
{{- $mayHaveScrapeConfig := and (not $kind) (.Capabilities.APIVersions.Has (printf "%s/ScrapeConfig" $api)) }}
{{- /* Labels select both kinds. An unlabelled ScrapeConfig needs a selector that was opened for that kind, maybe for it alone. */}}
{{- $isUnlabelled := not (or $monitor.additionalLabels .Values.podLabels) }}
{{- if and $mayHaveScrapeConfig $isUnlabelled (include "pushgateway.argoCD" .) (not (include "pushgateway.communityValues" .)) }}
{{- fail "\n\nserviceMonitor.kind: Argo CD cannot look up which kind of monitor this release has, and a Prometheus selects each kind separately. Set serviceMonitor.kind to ScrapeConfig if the release has one, or else to ServiceMonitor.\n" }}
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
{{- if include "pushgateway.argoCD" . }}
{{- fail (printf "\n\nnameOverride: Argo CD cannot look up whether your policies and monitors select app.kubernetes.io/name=prometheus-pushgateway. Set nameOverride to prometheus-pushgateway to migrate from the community's chart, or to %s for an existing release of this chart.\n" .Chart.Name) }}
{{- end }}
{{- range $kind, $api := dict "NetworkPolicy" "networking.k8s.io/v1" "ServiceMonitor" "monitoring.coreos.com/v1" "PodMonitor" "monitoring.coreos.com/v1" }}
{{- if $.Capabilities.APIVersions.Has (printf "%s/%s" $api $kind) }}
{{- range (lookup $api $kind (include "pushgateway.namespace" $) "").items }}
{{- if toJson .spec | contains `"app.kubernetes.io/name":"prometheus-pushgateway"` }}
{{- fail (printf "\n\nnameOverride: the %s %s selects app.kubernetes.io/name=prometheus-pushgateway, which this release would not match. Set nameOverride to prometheus-pushgateway, or to %s if that is intended.\n" $kind .metadata.name $.Chart.Name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
