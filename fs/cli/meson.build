# The command line; wants fs_lib, the pure part of the file layer, and wire_lib.
libarchive = dependency('libarchive')
subdir('backup')
# The parsers of arguments need neither a node nor the file layer.
cli_parse_sources = files(
  'parse/mountinfo.c',
  'parse/path.c',
  'parse/size.c',
  'parse/typo.c',
  'parse/when.c',
  )
cli_sources = backup_sources + cli_parse_sources + files(
  '../../node/host.c',
  'cli.c',
  'client/connect.c',
  'client/dial.c',
  'client/file_version.c',
  'client/lookup.c',
  'client/remote.c',
  'client/remote_methods.c',
  'client/results.c',
  'client/setting.c',
  'client/snapshot_settings.c',
  'client/snapshot_time.c',
  'cmd/change.c',
  'cmd/cluster.c',
  'cmd/config.c',
  'cmd/disks.c',
  'cmd/du.c',
  'cmd/forget.c',
  'cmd/history.c',
  'cmd/key.c',
  'cmd/list.c',
  'cmd/quota.c',
  'cmd/repair.c',
  'cmd/secret.c',
  'cmd/snapshot.c',
  'cmd/status_summary.c',
  'cmd/value.c',
  'command.c',
  'help.c',
  'local_path.c',
  'path_argument.c',
  'render.c',
  'toystore.c',
  'watch.c',
  )
toystore_cli = executable('toystore', cli_sources, include_directories: include,
  link_with: [s3_keys_lib, fs_lib, rules_lib, options_lib, secret_lib, wire_lib, base_lib], dependencies: [jansson, libarchive, openssl], install: true)
