#!/bin/sh
# pod COMMAND [ARGUMENT...] - runs an engset subcommand for the node of this pod, such as `pod services` or
# `pod doctor`. `pod run` starts the node. The image has this file as /usr/bin/pod.
set -eu
command=${1:?"specify an engset subcommand, as in: pod services"}
shift

# 10-1-2-3.NAMESPACE.pod.cluster.local stands for 10.1.2.3, also if the DNS has no record of it. Such a name is valid
# before the pod starts, and no cache can have an old address for it. One wildcard certificate covers all of them.
node="my_app@$(echo "$POD_IP" | tr .: --).$POD_NAMESPACE.pod.cluster.local"
set -- "$@" --cookie-file /secret/cookie --certs /data/certs

[ "$command" = run ] || exec engset "$command" "$node" "$@"

# --certs looks for files with the node's name. Symbolic links follow changes of the Secret.
mkdir -p /data/certs
ln -sf /secret/ca.crt /data/certs/ca.pem
ln -sf /secret/tls.crt "/data/certs/$node.pem"
ln -sf /secret/tls.key "/data/certs/$node.key"
exec engset run /srv/my_app --name "$node" --listen "$POD_IP" "$@"
