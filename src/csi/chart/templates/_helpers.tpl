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

{{/*
The pod is ready once this command has succeeded, and the kubelet then runs it no more. It never gives up, so no outage restarts a pod.
A readinessProbe would fail on all nodes in an outage, and a DaemonSet replaces all pods that are not ready at once.
*/}}
{{- define "daos.probe" -}}
startupProbe:
  exec: {command: {{ concat (list "daos-csi" "check") . | toJson }}}
  periodSeconds: 5
  timeoutSeconds: 70
  failureThreshold: 2147483647
{{- end }}
