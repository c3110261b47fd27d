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
  'change.c',
  'cli.c',
  'cluster.c',
  'command.c',
  'config.c',
  'connect.c',
  'dial.c',
  'du.c',
  'file_version.c',
  'forget.c',
  'help.c',
  'history.c',
  'list.c',
  'local_path.c',
  'lookup.c',
  'path_argument.c',
  'quota.c',
  'remote.c',
  'remote_methods.c',
  'render.c',
  'repair.c',
  'results.c',
  'secret.c',
  'snapshot.c',
  'snapshot_settings.c',
  'snapshot_time.c',
  'status_summary.c',
  'toystore.c',
  'value.c',
  'watch.c',
  )
toystore_cli = executable('toystore', cli_sources, include_directories: include,
  link_with: [fs_lib, rules_lib, options_lib, secret_lib, wire_lib, base_lib], dependencies: [jansson, libarchive, openssl], install: true)
