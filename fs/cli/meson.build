# The command line; wants fs_lib, the pure part of the file layer, and wire_lib.
libarchive = dependency('libarchive')
subdir('backup')
subdir('buckets')
subdir('mirror')
# The parsers of arguments need neither a node nor the file layer.
cli_parse_sources = files(
  'parse/key_pair.c',
  'parse/mountinfo.c',
  'parse/path.c',
  'parse/size.c',
  'parse/typo.c',
  'parse/when.c',
  )
cli_sources = backup_sources + bucket_sources + mirror_sources + cli_parse_sources + files(
  'cli.c',
  'client/change_log.c',
  'client/check_call.c',
  'client/connect.c',
  'client/dial.c',
  'client/directory.c',
  'client/file_version.c',
  'client/health.c',
  'client/job_record.c',
  'client/lookup.c',
  'client/loss_guard.c',
  'client/loss_record.c',
  'client/remote.c',
  'client/results.c',
  'client/setting.c',
  'client/snapshot_settings.c',
  'client/snapshot_time.c',
  'client/store_io.c',
  'client/version_walk.c',
  'cmd/change.c',
  'cmd/check.c',
  'cmd/check_versions.c',
  'cmd/class.c',
  'cmd/class_snapshots.c',
  'cmd/clock.c',
  'cmd/cluster.c',
  'cmd/config.c',
  'cmd/diff.c',
  'cmd/diff_list.c',
  'cmd/diff_print.c',
  'cmd/disks.c',
  'cmd/du.c',
  'cmd/du_physical.c',
  'cmd/forget.c',
  'cmd/history.c',
  'cmd/key.c',
  'cmd/list.c',
  'cmd/log.c',
  'cmd/losses.c',
  'cmd/lost_found.c',
  'cmd/members.c',
  'cmd/quota.c',
  'cmd/repair.c',
  'cmd/rewrite.c',
  'cmd/secret.c',
  'cmd/snapshot.c',
  'cmd/status.c',
  'cmd/stripe.c',
  'cmd/top.c',
  'cmd/top_rates.c',
  'cmd/value.c',
  'command.c',
  'default_mount.c',
  'help.c',
  'local_call.c',
  'local_path.c',
  'path_argument.c',
  'render.c',
  'toystore.c',
  'watch.c',
  )
# The only source that names protocol versions. Tests compile it again for an older command line.
cli_hello_source = files('client/remote_methods.c')
cli_objects = [node_lib.extract_objects(node_client_sources), s3_text_lib.extract_objects(s3_policy_source)]
cli_libs = [s3_keys_lib, verdict_lib, fs_lib, rules_lib, options_lib, secret_lib, wire_lib, release_lib, base_lib]
cli_deps = [jansson, libarchive, openssl]
toystore_cli = executable('toystore', cli_sources, cli_hello_source, objects: cli_objects,
  include_directories: include, link_with: cli_libs, dependencies: cli_deps, install: true)
