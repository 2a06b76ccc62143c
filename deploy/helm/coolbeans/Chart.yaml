apiVersion: v2
name: coolbeans
description: A replicated work queue that uses the beanstalkd protocol
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.29.0-0"
