# The .deb and .rpm packages, in the format of nfpm. make release runs it on a copy of this folder, to which
# it adds the built files and the keys version, arch and mtime (cmd/internal/release/packages.go).
name: clew
version_schema: none
section: net
license: Apache-2.0
homepage: https://github.com/clewtrace/clew
maintainer: Clew <https://github.com/clewtrace/clew/issues>
description: |-
  Distributed tracing backend
  Clew takes the spans of OpenTelemetry, Jaeger and Zipkin, has them on disk before
  it answers, and finds them at once. It has its own web UI, and the APIs of Tempo,
  Jaeger and Zipkin. It needs no database.

# Each file has a mode, because the default depends on the umask of the build.
contents:
  - {dst: /usr/bin/clew, src: clew, file_info: {mode: 0o755}}
  - {dst: /usr/lib/systemd/system/clew.service, src: clew.service, file_info: &public {mode: 0o644}}
  - {dst: /etc/clew, type: dir, file_info: {mode: 0o750, group: clew}} # its files may have secrets
  - {dst: /etc/clew/clew.yaml, src: clew.yaml, type: config|noreplace, file_info: *public}
  - {dst: /etc/default/clew, src: clew.default, type: config|noreplace, file_info: {mode: 0o600}} # has secrets

  - {dst: /usr/share/man/man1/clew.1.gz, src: clew.1.gz, file_info: *public}
  - {dst: /usr/share/bash-completion/completions/clew, src: bash, file_info: *public}
  - {dst: /usr/share/fish/vendor_completions.d/clew.fish, src: fish, file_info: *public}
  - {dst: /usr/share/zsh/vendor-completions/_clew, src: zsh, packager: deb, file_info: *public}
  - {dst: /usr/share/zsh/site-functions/_clew, src: zsh, packager: rpm, file_info: *public}

  # nfpm puts a file of the type doc only into the .rpm.
  - {dst: /usr/share/doc/clew, type: dir}
  - {dst: /usr/share/doc/clew/copyright, src: copyright, type: doc, file_info: *public}
  - {dst: /usr/share/doc/clew/copyright, src: copyright, packager: deb, file_info: *public}
  - {dst: /usr/share/doc/clew/THIRD_PARTY_NOTICES, src: notices, type: doc, file_info: *public}
  - {dst: /usr/share/doc/clew/THIRD_PARTY_NOTICES, src: notices, packager: deb, file_info: *public}
  - {dst: /usr/share/doc/clew/clew.cdx.json, src: sbom, type: doc, file_info: *public}
  - {dst: /usr/share/doc/clew/clew.cdx.json, src: sbom, packager: deb, file_info: *public}

deb:
  compression: gzip:6
rpm:
  compression: gzip:6
  buildhost: clew # the default is the name of the machine

overrides:
  deb:
    depends: [passwd]
    suggests: [bash-completion]
    scripts: {postinstall: deb/postinst, preremove: deb/prerm, postremove: deb/postrm}
  rpm:
    depends: [/usr/sbin/useradd]
    scripts: {preinstall: rpm/pre, postinstall: rpm/post, preremove: rpm/preun, postremove: rpm/postun}
