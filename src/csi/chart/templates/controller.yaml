{{- if .Values.controller.enabled }}
{{- $name := printf "%s-controller" .Release.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ include "daos.labels" (list .Release.Name "controller") }}
  template:
    metadata:
      labels: {{ include "daos.labels" (list .Release.Name "controller") }}
    spec:
      {{- include "daos.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: controller
          {{- include "daos.image" . | nindent 10 }}
          command: [daos-csi, controller, --dir=/csi, --name={{ .Values.driverName }}]
          env:
            - {name: DAOS_AGENT_DRPC_DIR, value: /run/daos_agent}
          {{- include "daos.probe" list | nindent 10 }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: agent, mountPath: /run/daos_agent}
            - {name: socket, mountPath: /csi}
        {{- range $sidecar, $image := dict "provisioner" .Values.controller.provisionerImage "resizer" .Values.controller.resizerImage }}
        {{- if $image }}
        - name: {{ $sidecar }}
          {{- $registry := required (printf "set controller.sidecarRegistry to the registry that has %s" $image) $.Values.controller.sidecarRegistry }}
          image: {{ printf "%s/%s" ($registry | default "" | trimSuffix "/") $image | quote }}
          imagePullPolicy: {{ $.Values.imagePullPolicy }}
          args: [--csi-address=/csi/controller.sock, --timeout=90s, --leader-election]
          env: {{ toJson $.Values.controller.env }}
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
        {{- end }}
      volumes:
        - {{ include "daos.agentVolume" . }}
        - {name: socket, emptyDir: {}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Values.driverName }}
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
  - {apiGroups: [""], resources: [nodes, pods], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete]}
{{- range $kind, $role := dict "ClusterRole" .Values.driverName "Role" $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $role }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }}}
{{- end }}
{{- end }}
