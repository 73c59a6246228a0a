#!/usr/bin/env bash
# Does a served cluster with SASL and ACLs respond as Apache Kafka does?
#
#     engine/tests/kafka/secured.sh [TRIBUNAL]    sends the requests of three dialogues. Reports every difference that is not in
#                                                 meant.txt, and every served API that lacks its steps in rights.txt
#                                                 (TRIBUNAL: the binary, by default target/release/tribunal)
#     engine/tests/kafka/secured.sh --record      sends them to Apache Kafka, and writes its responses into the dialogues
#     engine/tests/kafka/secured.sh --kafka       checks that Apache Kafka still gives the recorded responses
#
# Both start from the same server.properties. Kafka's version is in pom.xml (see jars.sh). Everything runs on loopback.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../.."
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

javac --release 25 -nowarn -d "$work/classes" -cp "$jars/*" "$here"/*.java 2>&1 | grep -v '^Note:' || true

# `acls` comes before `rights`: it starts with no ACLs, and it creates the topics that coordinators need.
dialogues=("$here"/dialogues/{logins,acls,rights}.txt)

# Every user that a step names can log in, with the password NAME-secret.
users=$(sed -n 's/^with .*"user": *"\([^"]*\)".*/\1/p' "${dialogues[@]}" | sort -u | sed '/^admin$/d; s/.*/user_&="&-secret"/' | paste -s -d ' ')
plain="org.apache.kafka.common.security.plain.PlainLoginModule required"
plain+=" username=\"admin\" password=\"admin-secret\" user_admin=\"admin-secret\" $users;"
read -r broker_port controller_port <<<"$(free_ports 2)"
cat "$here/secured.properties" - >"$work/1.properties" <<END
listeners=BROKER://127.0.0.1:$broker_port,CONTROLLER://127.0.0.1:$controller_port
controller.quorum.voters=1@127.0.0.1:$controller_port
log.dirs=$work/1
listener.name.broker.plain.sasl.jaas.config=$plain
listener.name.controller.plain.sasl.jaas.config=$plain
END

case ${1:-} in
--record) how=record ;;
--kafka) how=repeat ;;
*) how=check ;;
esac
if [ "$how" = check ]; then
    start_tribunal "${1:-target/release/tribunal}" --node 1 --config "$work/1.properties" --cluster-id "$cluster_id"
else
    start_kafka "$broker_port"
fi
java -cp "$work/classes:$jars/*" -Dcontroller="127.0.0.1:$controller_port" Ask "$how" "$bootstrap" "$here/meant.txt" "${dialogues[@]}"
