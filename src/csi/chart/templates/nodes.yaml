{{- /* Each of these two pods keeps the mounts while the other is away, so they need the same view of the node. */}}
{{- range $command := list "node" "mounts" }}
{{- with $ }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-{{ $command }}
spec:
  minReadySeconds: 5
  selector:
    matchLabels: {{ include "daos.labels" (list .Release.Name $command) }}
  template:
    metadata:
      labels: {{ include "daos.labels" (list .Release.Name $command) }}
    spec:
      {{- include "daos.pod" . | nindent 6 }}
      tolerations: {{ toJson .Values.tolerations }}
      automountServiceAccountToken: false
      hostPID: true
      # While there are mounts, a pod ends only when the other one is there. That one may have to pull its image.
      terminationGracePeriodSeconds: 600
      containers:
        - name: {{ $command }}
          {{- include "daos.image" . | nindent 10 }}
          command:
            - daos-csi
            - {{ $command }}
            - --dir={{ .Values.kubeletDir }}/plugins/{{ .Values.driverName }}
            {{- if eq $command "node" }}
            - --name={{ .Values.driverName }}
            - --node-id=$(NODE)
            - --registry={{ .Values.kubeletDir }}/plugins_registry
            {{- end }}
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: DAOS_AGENT_DRPC_DIR, value: /run/daos_agent}
          {{- include "daos.probe" (list "--fuse") | nindent 10 }}
          resources: {{ toJson .Values.resources }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: agent, mountPath: /run/daos_agent}
            - {name: fuse, mountPath: /dev/fuse}
            - {name: kubelet, mountPath: {{ quote .Values.kubeletDir }}, mountPropagation: Bidirectional}
      volumes:
        - {{ include "daos.agentVolume" . }}
        - {name: fuse, hostPath: {path: /dev/fuse, type: CharDevice}}
        - {name: kubelet, hostPath: {path: {{ quote .Values.kubeletDir }}, type: Directory}}
{{- end }}
{{- end }}
