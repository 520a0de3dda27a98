apiVersion: v2
name: clew
description: Distributed tracing backend that takes every span, and answers any question about it
type: application
version: 0.7.0-dev
appVersion: "0.7.0-dev"
kubeVersion: ">=1.30.0-0"
home: https://github.com/clewtrace/clew
keywords: [tracing, opentelemetry, jaeger, tempo, observability]
