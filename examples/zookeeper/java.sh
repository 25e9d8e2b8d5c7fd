#!/bin/sh
# Runs a class of the ZooKeeper whose zkServer.sh comes first on the path: Debian's, or an unpacked release of Apache.
home=$(dirname "$(dirname "$(realpath "$(command -v zkServer.sh)")")")
case $home in
    # The manifest of zookeeper.jar names the installed zookeeper-jute.jar, which may have another version.
    */usr/share/zookeeper) classes=$home/../java/zookeeper-jute.jar:$home/../java/zookeeper.jar:/usr/share/java/slf4j-simple.jar ;;
    *) classes="$home/*:$home/lib/*:$home/conf" ;;
esac
# The simple compiler and collector shorten the start. Without performance data, Java writes nothing outside of $DATA.
exec java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -cp "$classes" "$@"
