#!/bin/sh
# Disarm etcd's alarms, and check that it accepts a write.

. "${0%/*}/../lib/action.sh"
include repair

await_quorum
require_etcd 10 alarm disarm
# A lease counts against the quota like any other write, and expires by itself.
require_etcd 10 lease grant 5
