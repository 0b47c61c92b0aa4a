#!/usr/bin/env bash
# Runs a command that can be silent for minutes, and says twice a minute that it is still running.
# usage: hack/progress.sh ACTIVITY COMMAND...
set -uo pipefail
activity=$1
shift
# The pipe closes when the command ends. Until then, each read times out with a status above 128.
exec "$@" 8> >(while read -rt 30; [ $? -gt 128 ]; do echo "still $activity after $SECONDS s" >&2; done)
