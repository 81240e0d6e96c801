# A cluster of three servers. README.md has the commands that create its secret and bootstrap it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cluster.yaml
configMapGenerator:
  - name: obstandby-settings
    envs: [production.env]
images:
  # Build deploy/Dockerfile, push the image to your registry, and name it here.
  - name: obstandby
    newName: registry.example.com/obstandby
    newTag: 0.9.0
