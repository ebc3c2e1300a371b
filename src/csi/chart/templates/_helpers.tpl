{{- define "daos.labels" -}}
{app.kubernetes.io/name: daos-csi, app.kubernetes.io/instance: {{ index . 0 | quote }}, app.kubernetes.io/component: {{ index . 1 }}}
{{- end }}

{{/* The agent and its clients have the node's network, so that they have the same interfaces. */}}
{{- define "daos.pod" -}}
hostNetwork: true
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
priorityClassName: {{ quote .Values.priorityClassName }}
{{- end }}

{{- define "daos.image" -}}
image: {{ required "set image to the one that you have built from the Containerfile" .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
{{- end }}

{{- define "daos.agentVolume" -}}
{name: agent, hostPath: {path: {{ .Values.agent.hostDir | default (printf "/run/%s/agent" .Values.driverName) | quote }}, type: DirectoryOrCreate}}
{{- end }}
