#!/bin/sh
# Installs Trino and Java, with which the soak campaign trino reads an export. They take 1.4 GB.
exec "$(dirname "$0")/conda.sh" --with-libraries trino trino-server:trino-server
