# The pure file layer, which the mount and the command line share: no FUSE, no libuv.
fs_names = [
  'core/classes/class_list.c',
  'core/classes/classes.c',
  'core/content/content.c',
  'core/content/content_state.c',
  'core/content/file_id.c',
  'core/content/load.c',
  'core/content/log.c',
  'core/content/new_files.c',
  'core/content/pack.c',
  'core/content/publish.c',
  'core/content/publish_anew.c',
  'core/content/publish_appends.c',
  'core/content/publish_chunks.c',
  'core/content/publish_failure.c',
  'core/content/publish_sync.c',
  'core/content/publish_name.c',
  'core/content/publish_pages.c',
  'core/content/publish_record.c',
  'core/content/publish_renew.c',
  'core/content/renew.c',
  'core/entries/bucket_guard.c',
  'core/entries/bucket_watch.c',
  'core/entries/dir_location.c',
  'core/entries/dir_prefix.c',
  'core/entries/dir_seal.c',
  'core/entries/look.c',
  'core/entries/rename_committed.c',
  'core/entries/rename_intent.c',
  'core/entries/stale_name.c',
  'core/handover/drain.c',
  'core/handover/state.c',
  'core/identity/find_by_id.c',
  'core/identity/identity.c',
  'core/identity/memory_of_names.c',
  'core/inodes/attr_lease.c',
  'core/inodes/compat.c',
  'core/inodes/dir_dentry.c',
  'core/inodes/dir_recreate.c',
  'core/inodes/dir_times.c',
  'core/inodes/evict.c',
  'core/inodes/handle.c',
  'core/inodes/inode.c',
  'core/inodes/kernel_cache.c',
  'core/inodes/kernel_refresh.c',
  'core/inodes/open_state.c',
  'core/inodes/page_diff.c',
  'core/inodes/parent.c',
  'core/inodes/path_prefetch.c',
  'core/inodes/reduced_mode.c',
  'core/inodes/rename_pin.c',
  'core/inodes/revalidate.c',
  'core/inodes/second_look.c',
  'core/inodes/table.c',
  'core/inodes/transient.c',
  'core/inodes/trash_check.c',
  'core/inodes/unsynced.c',
  'core/changes/classify.c',
  'core/changes/events.c',
  'core/changes/gap.c',
  'core/changes/subscribe.c',
  'core/changes/watched.c',
  'core/rename/ancestors.c',
  'core/rename/directory.c',
  'core/rename/file.c',
  'core/rename/finish.c',
  'core/rename/global_lock.c',
  'core/rename/rename.c',
  'core/rename/steps.c',
  'core/confine/ascent.c',
  'core/confine/confine.c',
  'core/confine/discovery.c',
  'core/requests/attributes.c',
  'core/requests/change.c',
  'core/requests/copy_range.c',
  'core/requests/dir_usage.c',
  'core/requests/export.c',
  'core/requests/export_gc.c',
  'core/requests/fs.c',
  'core/requests/fsync.c',
  'core/requests/garbage_collector.c',
  'core/requests/garbage_pass.c',
  'core/requests/holes.c',
  'core/requests/deferred.c',
  'core/requests/leftover_sweep.c',
  'core/requests/link.c',
  'core/requests/lock.c',
  'core/requests/lookup.c',
  'core/requests/lost.c',
  'core/requests/make.c',
  'core/requests/rmdir.c',
  'core/requests/unlink.c',
  'core/requests/open.c',
  'core/requests/open_retry.c',
  'core/requests/promote.c',
  'core/requests/read.c',
  'core/requests/release.c',
  'core/requests/statfs.c',
  'core/requests/write.c',
  'core/requests/xattr.c',
  'core/store/acl.c',
  'core/store/backend_snapshot.c',
  'core/store/bucket_settings_format.c',
  'core/store/displaced_buckets.c',
  'core/store/internal_record.c',
  'core/store/keys.c',
  'core/store/leftovers.c',
  'core/store/prefetch.c',
  'core/store/record_update.c',
  'core/store/report_decode.c',
  'core/store/siblings.c',
  'core/store/snapshot.c',
  'core/store/state_io.c',
  'core/store/submit.c',
  'core/store/xattr_list.c',
  ]
subdir('core/chunks')
subdir('core/listing')
subdir('core/locks')
subdir('core/open')
subdir('core/quotas')
subdir('vfs')
subdir('tree')
fs_sources = files(fs_names)
fs_lib = static_library('toystore_fs', fs_sources, include_directories: include,
  link_with: [rules_lib, wire_lib, base_lib], dependencies: jansson, pic: true)

# The embedding API: the programs link it statically, others find libtoystore.so.
embed_sources = files(
  'embed/backend_node.c',
  'embed/libtoystore.c',
  'embed/node_facts.c',
  'embed/node_leftovers.c',
  'embed/node_load.c',
  'embed/node_offload.c',
  'embed/requests.c',
  'embed/secret_file.c',
  'embed/trusted_clock_keeper.c',
  )
node_lib = static_library('node', startup_sources, embed_sources, include_directories: include,
  link_with: [fs_lib, io_lib, options_lib, core_lib, rules_lib, store_lib, wire_lib, base_lib],
  dependencies: [threads], pic: true)
node_libs = [node_lib, fs_lib, io_lib, secret_lib, options_lib, store_lib, core_lib, rules_lib, wire_lib,
  release_lib, base_lib]
node_deps = [zstd, isal, uv, openssl, rocksdb, xxhash, jansson, threads]
toystore_so = shared_library('toystore', link_whole: node_libs, dependencies: node_deps, install: true,
  version: meson.project_version(), soversion: '0',
  link_args: '-Wl,--version-script=' + meson.project_source_root() / 'fs/embed/libtoystore.map',
  link_depends: files('embed/libtoystore.map'))

subdir('verdict')
subdir('http')
subdir('s3')

toystored_sources = files('daemon/toystored.c') + service_sources + process_sources
toystored = executable('toystored', toystored_sources,
  include_directories: include, link_with: http_libs + node_libs, dependencies: http_deps + node_deps, install: true,
  install_dir: get_option('sbindir'))

# What the mount needs to know of the kernel, without libfuse.
kernel_lib = static_library('toystore_kernel', files('mount/caller.c', 'mount/fuse/fuse_wire.c', 'mount/fuse/ino32.c', 'mount/mappings.c',
  'mount/fuse/dentry_cache.c', 'mount/fuse/handover_wire.c', 'mount/handover/state.c',
  'mount/mount_table.c', 'mount/mounted_snapshot.c', 'mount/snapshot_fs.c',
  'mount/fuse/invalidate.c', 'mount/proc.c', 'mount/meminfo.c', 'mount/notify/watch_list.c', 'mount/notify/watch_scan.c'),
  include_directories: include, link_with: [fs_lib, base_lib],
  dependencies: [threads, fuse.partial_dependency(compile_args: true, includes: true)])

mount_sources = files(
  'mount/background.c',
  'mount/command_line.c',
  'mount/fuse/boundary.c',
  'mount/fuse/dentry_hooks.c',
  'mount/open_files.c',
  'mount/fuse/device.c',
  'mount/fuse/ops.c',
  'mount/fuse/request.c',
  'mount/fuse/session.c', 'mount/fuse/store_byte.c',
  'mount/fuse/session_handover.c',
  'mount/handover/channel.c',
  'mount/handover/leave.c',
  'mount/handover/patience.c',
  'mount/handover/secret_probe.c',
  'mount/handover/supervisor.c',
  'mount/handover/take_over.c',
  'mount/identity.c',
  'mount/losses.c',
  'mount/mount.toystore.c',
  'mount/mount_node.c',
  'mount/namespace.c',
  'mount/notify/notify.c',
  'mount/notify/replay.c',
  'mount/notify/replay_ops.c',
  'mount/point.c',
  'mount/point_lock.c',
  'mount/ports.c',
  'mount/remount.c',
  'mount/subdir.c',
  'mount/supervision.c',
  'mount/watchdog.c',
  )
mount_toystore = executable('mount.toystore', mount_sources + process_sources,
  include_directories: include, link_with: http_libs + [kernel_lib] + node_libs,
  dependencies: [fuse] + http_deps + node_deps,
  install: true, install_dir: get_option('prefix') / 'sbin')

# mount(8) looks for `mount -t toystore` in /sbin alone; and there for mount.fuse.toystore, the type that
# the kernel shows, when it is told to change what is mounted.
helper = get_option('prefix') / 'sbin/mount.toystore'
if helper not in ['/sbin/mount.toystore', '/usr/sbin/mount.toystore']
  install_symlink('mount.toystore', pointing_to: helper, install_dir: '/sbin')
  install_symlink('mount.fuse.toystore', pointing_to: helper, install_dir: '/sbin')
else
  install_symlink('mount.fuse.toystore', pointing_to: 'mount.toystore',
    install_dir: get_option('prefix') / 'sbin')
endif

subdir('client')
subdir('buckets')
subdir('backup')
subdir('mirror')
subdir('cli')
subdir('service')
subdir('containers')
alias_target('programs', mount_toystore, toystore_cli, toystored)
