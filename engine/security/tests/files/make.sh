#!/usr/bin/env bash
# Makes the stores, keys and certificates of this crate's unit tests again, with keytool and OpenSSL 3.4 or later. They protect nothing.
set -euo pipefail
out=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir stores keys chains
password=hunter-store
p256=(ec -pkeyopt ec_paramgen_curve:P-256)
is_ca=basicConstraints=critical,CA:TRUE

# key NAME OPTION...: NAME.key, and a request for CN=NAME.
key() {
    openssl req -quiet -newkey "${@:2}" -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.csr"
}

# sign FILE NAME ISSUER EXTENSIONS OPTION...: FILE.crt for the request of NAME, and FILE.chain with the CAs below the root.
# Without extensions, the certificate is of version 1.
sign() {
    local how=(-CA "$3.crt" -CAkey "$3.key")
    [ "$1" != "$3" ] || how=()
    if [ -z "$4" ]; then how+=(-x509v1); else how+=(-addext "$4"); fi
    openssl req -config /dev/null -x509 -in "$2.csr" -key "$2.key" -days 36500 "${how[@]}" "${@:5}" -out "$1.crt" 2>/dev/null
    if [ "$1" = "$3" ]; then : >"$1.chain"; else cat "$1.crt" "$3.chain" >"$1.chain"; fi
}

# authority NAME ISSUER EXTENSIONS OPTION...
authority() {
    key "$1" "${p256[@]}"
    sign "$1" "$1" "$2" "$3" "${@:4}"
}

key kafka.example "${p256[@]}"
authority root root "$is_ca"
authority old-root old-root ""
authority no-ca-root no-ca-root basicConstraints=CA:FALSE
authority middle root "$is_ca"
authority last root "$is_ca,pathlen:0"
authority too-deep last "$is_ca"
authority expired root "$is_ca" -not_before 20200101000000Z -not_after 20210101000000Z
authority no-ca root basicConstraints=CA:FALSE
authority old-middle root ""
authority no-signing root "$is_ca" -addext keyUsage=digitalSignature
authority constrained root "$is_ca" -addext "nameConstraints=critical,permitted;DNS:other.example"
authority permitted root "$is_ca" -addext "nameConstraints=critical,permitted;DNS:example"
for curve in P-384 P-521 secp256k1; do key $curve ec -pkeyopt ec_paramgen_curve:$curve; done
key rsa rsa:2048
key short rsa:1024
for name in P-384 P-521 secp256k1 rsa short; do sign $name $name $name "$is_ca"; done
cat {root,old-root,no-ca-root,P-384,P-521,secp256k1,rsa,short}.crt >chains/trusted.pem
cp kafka.example.key chains/server.key

# server FILE ISSUER EXTENSIONS OPTION...
server() {
    sign "$1" kafka.example "${@:2}"
    cp "$1.chain" "chains/$1.pem"
}
for issuer in root old-root no-ca-root middle too-deep expired no-ca old-middle no-signing constrained permitted rsa; do
    server "v1-by-$issuer" $issuer ""
done
server v1-expired root "" -not_before 20200101000000Z -not_after 20210101000000Z
server v1-future root "" -not_before 21000101000000Z -not_after 21010101000000Z
server v3-by-constrained constrained subjectAltName=IP:10.0.0.1
server v3-by-permitted permitted subjectAltName=IP:10.0.0.1
name=subjectAltName=DNS:kafka.example
for issuer in P-384 P-521 secp256k1 short; do server "sha512-by-$issuer" $issuer $name -sha512; done
server sha1-by-rsa rsa $name -sha1

# The client's key in every form.
key app "${p256[@]}"
sign app app middle basicConstraints=CA:FALSE
cp app.chain keys/chain.pem
legacy=(-provider default -provider legacy -in app.key -passout "pass:$password")
for scheme in SHA1-3DES SHA1-2DES SHA1-RC2-40 SHA1-RC2-128 SHA1-RC4-128 SHA1-DES SHA1-RC2-64 MD5-DES MD5-RC2-64; do
    openssl pkcs8 -topk8 -v1 "PBE-$scheme" "${legacy[@]}" -out "keys/PBE-$scheme.key"
done
openssl pkcs8 -topk8 -v2 aes256 "${legacy[@]}" -out keys/PBES2.key
for cipher in aes128 aes192 aes256 des3 des; do
    openssl pkey -traditional "-$cipher" "${legacy[@]}" -out "keys/traditional-$cipher.key"
done
cp secp256k1.key keys/secp256k1.key

bundle=(openssl pkcs12 -export -name app -in app.chain -inkey app.key -passout "pass:$password")
"${bundle[@]}" -out app.p12
"${bundle[@]}" -pbmac1_pbkdf2 -out stores/pbmac1.p12
# convert FILE TYPE PASSWORD KEY_PASSWORD
convert() {
    LC_ALL=C.UTF-8 keytool -importkeystore -srckeystore app.p12 -srcstorepass $password -srcalias app -destkeystore "stores/$1" \
        -deststoretype "$2" -deststorepass "$3" -destkeypass "$4" 2>/dev/null
}
convert app.jks JKS $password $password
convert two-passwords.jks JKS hunter-grün hunter-€-key
convert app.jceks JCEKS $password $password
trust=(keytool -importcert -noprompt -file root.crt -storepass "$password")
"${trust[@]}" -keystore stores/trust.jks -storetype JKS 2>/dev/null
"${trust[@]}" -keystore stores/trust.jceks -storetype JCEKS 2>/dev/null
"${trust[@]}" -keystore stores/trust.p12 -storetype PKCS12 2>/dev/null
# Newer JDKs ship `cacerts` in this form.
"${trust[@]}" -keystore stores/open.p12 -storetype PKCS12 -J-Dkeystore.pkcs12.{certProtection,mac}Algorithm=NONE 2>/dev/null

rm -rf "$out"/{stores,keys,chains}
mv stores keys chains "$out"
