apiVersion: v2
name: rockpool
description: A highly available, caching, distributed file system that speaks Alluxio's protocol
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.25.0-0"
