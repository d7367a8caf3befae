# Relay a client's requests to the API server of a trial's copy. They arrive through a FIFO (`ask` in helper.sh), so only a
# process inside the trial's network namespace ever uses the administrator's credentials.

include pod-root trial-components

pipes=$UPGRADE_CP_KEEP/pipes
# The copy has the cluster's Secrets and signing keys, so a client may only list pods, create and delete them, and read and
# patch Nodes. A request is one line: METHOD PATH, and for some a JSON body.
object_name='[a-z0-9][a-z0-9.-]*'
pods_path="/api/v1/namespaces/$object_name/pods"
allowed_request="GET /api/v1/pods\\?(label|field)Selector=[A-Za-z0-9%.-]+|GET /api/v1/nodes/$object_name"
allowed_request="$allowed_request|DELETE $pods_path/$object_name\\?gracePeriodSeconds=0"
allowed_request="$allowed_request|(POST $pods_path|PATCH $pods_path/$object_name|PATCH /api/v1/nodes/$object_name) \\{.*"

# Answer the client's messages until it ends the session. A message is BEGIN, which is answered with the scheduler's profile names;
# a batch of requests; or the final PASS or FAIL. Returns 0 for PASS, 1 for FAIL, 2 if the client stays silent, and 75 for a second
# BEGIN, because the first client has already changed the copy.
serve_client() {
    local begun=''
    mkdir -p "$pipes" "$trial_dir/bodies" && mkfifo "$pipes/out" "$pipes/in" || return 2
    while timeout 120 head -c 16777216 "$pipes/in" >"$trial_dir/message"; do
        case $(head -c 6 "$trial_dir/message") in
            PASS)
                reply </dev/null
                return 0
                ;;
            FAIL)
                reply </dev/null
                return 1
                ;;
            BEGIN)
                if [ -n "$begun" ]; then
                    rm "$pipes/in"
                    reply </dev/null
                    return 75
                fi
                begun=yes
                trial_curl --insecure "$(component_url kube-scheduler)/configz" | grep -io '"schedulerName":"[^"]*"' | {
                    cat
                    echo
                } | reply
                ;;
            *) relay_requests | gzip -1 | reply ;;
        esac
    done
    return 2
}

reply() {
    timeout 120 dd of="$pipes/out" bs=64k conv=nocreat status=none
}

# Send the requests in order, on one connection. Each response is followed by a line `HTTP CODE`.
relay_requests() {
    if grep -aExvq "$allowed_request" "$trial_dir/message"; then
        echo "a request is not allowed"
        return
    fi
    # Turn each line `METHOD PATH [JSON]` into a section of curl's configuration. `next` separates the sections.
    awk -v url="$url" -v directory="$trial_dir" '
        NR > 1 { print "next" }
        {
            print "url = \"" url $2 "\"\nrequest = " $1 "\ngloboff\nnoproxy = *\nuser-agent = upgrade-cp\nmax-time = 60"
            print "cacert = " directory "/certificate-authority\ncert = " directory "/client-certificate\nkey = " directory "/client-key"
            print "write-out = \"\\nHTTP %{http_code}\\n\""
        }
        NF > 2 {
            body = directory "/bodies/" NR
            print substr($0, length($1 $2) + 3) >body
            close(body)
            print "data-binary = @" body "\nheader = \"Content-Type: application/" ($1 == "PATCH" ? "merge-patch+" : "") "json\""
        }
    ' "$trial_dir/message" | curl -q --silent --config -
}
