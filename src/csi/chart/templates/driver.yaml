apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ .Values.driverName }}
spec:
  attachRequired: false
  fsGroupPolicy: File
{{- with .Values.storageClass }}
{{- if .parameters }}
{{- $_ := required "set storageClass.parameters.pool to the label of a pool" .parameters.pool }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ .name }}
provisioner: {{ $.Values.driverName }}
allowVolumeExpansion: true
reclaimPolicy: {{ .reclaimPolicy }}
mountOptions: {{ toJson .mountOptions }}
parameters: {{ toJson .parameters }}
{{- end }}
{{- end }}
