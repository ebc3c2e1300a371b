{{- if not .Values.agent.hostDir }}
{{- $_ := required "set agent.config.access_points to the servers of the system" ((.Values.agent.config).access_points | default list | first) }}
{{- $transport := dict "allow_insecure" true }}
{{- if .Values.agent.secret }}
{{- $transport = dict "ca_cert" "/certs/daosCA.crt" "cert" "/certs/agent.crt" "key" "/certs/agent.key" }}
{{- end }}
{{- $config := merge (dict "runtime_dir" "/run/daos_agent" "handles_dir" "/run/daos_agent") .Values.agent.config (dict "transport_config" $transport) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-agent
data:
  daos_agent.yml: {{ toYaml $config | quote }}
  # For the agent that the probe runs beside the node's own.
  trial.yml: {{ omit $config "handles_dir" "log_file" "telemetry_port" "telemetry_iface" "telemetry_retain" | toYaml | quote }}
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
        checksum/config: {{ toYaml $config | sha256sum }}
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
            - {name: own-config, mountPath: /run/daos_agent.d}
            {{- if .Values.agent.secret }}
            - {name: certs, mountPath: /certs}
            {{- end }}
      containers:
        - name: agent
          {{- include "daos.image" . | nindent 10 }}
          # A wrong upgrade changes the ConfigMap of the old pods too, so a restarted container uses the pod's first copy.
          command:
            - sh
            - -ec
            - |
              test -e /run/daos_agent.d/trial.yml || install -D -t /run/daos_agent.d /config/daos_agent.yml /config/trial.yml
              exec flock --no-fork /run/daos_agent/lock daos_agent -o /run/daos_agent.d/daos_agent.yml start
          {{- include "daos.probe" (list "--agent-config=/run/daos_agent.d/trial.yml") | nindent 10 }}
          resources: {{ toJson .Values.agent.resources }}
          securityContext: *unprivileged
          volumeMounts: *mounts
      volumes:
        - {{ include "daos.agentVolume" . }}
        - {name: config, configMap: {name: {{ .Release.Name }}-agent}}
        - {name: own-config, emptyDir: {}}
        {{- if .Values.agent.secret }}
        - {name: certs, secret: {secretName: {{ quote .Values.agent.secret }}, defaultMode: 256}}
        {{- end }}
{{- end }}
