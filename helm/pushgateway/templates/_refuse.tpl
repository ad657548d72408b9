{{- /* What cannot work ends here with a sentence that says what to change. */}}
{{- define "pushgateway.refuse" -}}
{{- $count := int .Values.replicaCount }}
{{- if (.Values.autoscaling).enabled }}
{{- fail "\n\nautoscaling: replicas vote, so their number is no matter of load, and one of them carries far more than a Pushgateway. Delete the block \"autoscaling\" and set replicaCount to 1, 3, 5 or 7.\n" }}
{{- end }}
{{- if eq $count 0 }}
{{- fail (printf "\n\nreplicaCount: 0 would remove all replicas. To stop them for a while: kubectl scale statefulset %s --replicas=0\n" (include "pushgateway.fullname" .)) }}
{{- end }}
{{- if eq (mod $count 2) 0 }}
{{- fail (printf "\n\nreplicaCount: replicas vote, and %d of them survive no more failures than %d do. Set it to 1, 3, 5 or 7.\n" $count (sub $count 1)) }}
{{- end }}
{{- if gt $count 7 }}
{{- fail (printf "\n\nreplicaCount: %d replicas would wait for each other at every push. Set it to 1, 3, 5 or 7.\n" $count) }}
{{- end }}
{{- include "pushgateway.refuseImage" . }}
{{- include "pushgateway.refuseCommunityUpgrade" . }}
{{- include "pushgateway.refuseFlags" . }}
{{- include "pushgateway.refuseSecurity" . }}
{{- include "pushgateway.refuseBucket" . }}
{{- if and .Values.persistentVolume.enabled .Values.persistentVolume.existingClaim (gt $count 1) }}
{{- fail (printf "\n\npersistentVolume.existingClaim: each of the %d replicas needs a volume of its own. Delete the line, and each gets one, or set replicaCount to 1.\n" $count) }}
{{- end }}
{{- if and (eq (include "pushgateway.monitorKind" .) "ScrapeConfig") .Values.serviceMonitor.bearerTokenFile }}
{{- fail "\n\nserviceMonitor.bearerTokenFile: a ScrapeConfig cannot name files of Prometheus. Set serviceMonitor.kind to ServiceMonitor, or put the token into a Secret and name that in serviceMonitor.authorization.credentials.\n" }}
{{- end }}
{{- if and .Values.backup.enabled (not (include "pushgateway.filesVolume" .Values.backup)) }}
{{- fail "\n\nbackup: there is no volume for it. Make a claim, as README.md shows, and set backup.existingClaim to its name; or set backup.bucket.\n" }}
{{- end }}
{{- if include "pushgateway.filesVolume" .Values.restore }}
{{- if gt $count 1 }}
{{- fail (printf "\n\nrestore: each of the %d replicas would begin a cluster of its own. Set replicaCount to 1; once that replica is there, delete the block \"restore\" or set restore=null, and others join it.\n" $count) }}
{{- end }}
{{- else if (.Values.restore).file }}
{{- fail "\n\nrestore.file: it is not said where the file is. Set restore.existingClaim to the name of the claim that has it, or set restore.bucket.\n" }}
{{- end }}
{{- $target := .Values.service.targetPort }}
{{- $names := list (include "pushgateway.portName" .) "peers" }}
{{- range concat (.Values.extraContainers | default list) (.Values.extraInitContainers | default list) }}
{{- range .ports }}{{ $names = append $names .name }}{{ end }}
{{- end }}
{{- if and (kindIs "string" $target) (not (has $target $names)) }}
{{- fail (printf "\n\nservice.targetPort: no container has a port that is called %q. Set it to %s, or to that of one of extraContainers.\n" $target (include "pushgateway.port" .)) }}
{{- end }}
{{- range .Values.extraContainers }}
{{- range .ports }}
{{- if eq (int .containerPort) (int $.Values.peerPort) }}
{{- fail (printf "\n\nextraContainers: one of them listens on port %d, and so do the replicas for each other. Set peerPort to a free one.\n" (int .containerPort)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
