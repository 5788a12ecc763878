#!/bin/sh
# Downloads Debian's ZooKeeper packages and unpacks their jars into bench/peers/zookeeper, without installing them.
# Needs apt and dpkg. Running the server also needs java.
set -eu
cd "$(dirname "$0")"
unpacked=$(mktemp -d)
trap 'rm -rf "$unpacked"' EXIT
(
  cd "$unpacked"
  apt-get download libzookeeper-java libcommons-cli-java libcommons-io-java libjackson2-annotations-java \
    libjackson2-core-java libjackson2-databind-java libdropwizard-metrics-java libnetty-java libslf4j-java \
    libsnappy-java
  for package in *.deb; do dpkg -x "$package" .; done
)
rm -rf zookeeper
mkdir zookeeper
cp -L "$unpacked"/usr/share/java/*.jar zookeeper/ 2>/dev/null || true
test -e zookeeper/zookeeper.jar
