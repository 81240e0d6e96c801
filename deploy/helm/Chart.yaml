apiVersion: v2
name: obstandby
description: A site of three obstandby servers with its proxies, or an observer
version: 0.9.0
appVersion: 0.9.0
