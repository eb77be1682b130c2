apiVersion: v2
name: rotabase
description: A cluster of Rotabase, a database for airline schedules, with read replicas and backups
type: application
version: 0.1.5
appVersion: 0.1.5
kubeVersion: ">=1.25.0-0"
