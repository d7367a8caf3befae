#!/bin/sh
# Give the settings in the API back that keep-settings has remembered here, wherever kubeadm was cut off.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm-objects kept-settings

give_objects_back
say "nothing is left to give back"
