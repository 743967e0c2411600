apiVersion: v2
name: stampede
description: A Raft-replicated ledger that sells and issues serial-numbered electronic stamps
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.30.0-0"
