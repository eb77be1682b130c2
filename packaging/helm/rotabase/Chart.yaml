apiVersion: v2
name: rotabase
description: A cluster of Rotabase, a database for airline schedules, with read replicas and backups
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.25.0-0"
