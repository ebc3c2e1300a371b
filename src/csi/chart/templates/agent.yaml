{{- if not .Values.agent.hostDir }}
{{- $_ := required "set agent.config.access_points to the servers of the system" ((.Values.agent.config).access_points | default list | first) }}
{{- $transport := dict "allow_insecure" true }}
{{- if .Values.agent.secret }}
{{- $transport = dict "ca_cert" "/certs/daosCA.crt" "cert" "/certs/agent.crt" "key" "/certs/agent.key" }}
{{- end }}
{{- $config := merge (dict "runtime_dir" "/run/daos_agent" "handles_dir" "/run/daos_agent") .Values.agent.config (dict "transport_config" $transport) | toYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-agent
data:
  daos_agent.yml: {{ quote $config }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-agent
spec:
  selector:
    matchLabels: {{ include "daos.labels" (list .Release.Name "agent") }}
  # The new agent waits for a lock beside the old one, so the node is never without one while it pulls an image.
  updateStrategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels: {{ include "daos.labels" (list .Release.Name "agent") }}
      annotations:
        checksum/config: {{ sha256sum $config }}
    spec:
      {{- include "daos.pod" . | nindent 6 }}
      tolerations: {{ toJson .Values.tolerations }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 5
      initContainers:
        - name: check
          {{- include "daos.image" . | nindent 10 }}
          command: [daos_agent, -o, /config/daos_agent.yml, start, --check]
          securityContext: &unprivileged
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: agent, mountPath: /run/daos_agent}
            - {name: config, mountPath: /config}
            {{- if .Values.agent.secret }}
            - {name: certs, mountPath: /certs}
            {{- end }}
      containers:
        - name: agent
          {{- include "daos.image" . | nindent 10 }}
          command: [flock, --no-fork, /run/daos_agent/lock, daos_agent, -o, /config/daos_agent.yml, start]
          resources: {{ toJson .Values.agent.resources }}
          securityContext: *unprivileged
          volumeMounts: *mounts
      volumes:
        - {{ include "daos.agentVolume" . }}
        - {name: config, configMap: {name: {{ .Release.Name }}-agent}}
        {{- if .Values.agent.secret }}
        - {name: certs, secret: {secretName: {{ quote .Values.agent.secret }}, defaultMode: 256}}
        {{- end }}
{{- end }}
