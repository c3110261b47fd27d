# The pure file layer, which the mount and the command line share: no FUSE, no libuv.
fs_names = [
  'classes/class_list.c',
  'classes/classes.c',
  'content/content.c',
  'content/file_id.c',
  'content/load.c',
  'content/log.c',
  'content/pack.c',
  'content/publish.c',
  'content/publish_anew.c',
  'content/publish_chunks.c',
  'content/publish_firm.c',
  'content/publish_name.c',
  'content/publish_pages.c',
  'content/publish_record.c',
  'entries/dir_location.c',
  'entries/dir_prefix.c',
  'entries/dir_seal.c',
  'entries/look.c',
  'entries/rename_committed.c',
  'entries/rename_intent.c',
  'identity/find_by_id.c',
  'identity/identity.c',
  'identity/memory_of_names.c',
  'inodes/compat.c',
  'inodes/dir_dentry.c',
  'inodes/dir_recreate.c',
  'inodes/dir_times.c',
  'inodes/evict.c',
  'inodes/handle.c',
  'inodes/inode.c',
  'inodes/kernel_cache.c',
  'inodes/open_state.c',
  'inodes/page_diff.c',
  'inodes/parent.c',
  'inodes/path_prefetch.c',
  'inodes/rename_pin.c',
  'inodes/revalidate.c',
  'inodes/second_look.c',
  'inodes/table.c',
  'inodes/transient.c',
  'inodes/unsynced.c',
  'changes/classify.c',
  'changes/events.c',
  'changes/subscribe.c',
  'changes/watched.c',
  'rename/ancestors.c',
  'rename/directory.c',
  'rename/file.c',
  'rename/finish.c',
  'rename/global_lock.c',
  'rename/rename.c',
  'rename/steps.c',
  'requests/attributes.c',
  'requests/change.c',
  'requests/copy_range.c',
  'requests/dir_usage.c',
  'requests/export.c',
  'requests/export_gc.c',
  'requests/fs.c',
  'requests/fsync.c',
  'requests/holes.c',
  'requests/link.c',
  'requests/lock.c',
  'requests/lookup.c',
  'requests/lost.c',
  'requests/make_remove.c',
  'requests/open.c',
  'requests/promote.c',
  'requests/read.c',
  'requests/statfs.c',
  'requests/write.c',
  'requests/xattr.c',
  'store/acl.c',
  'store/backend_snapshot.c',
  'store/keys.c',
  'store/prefetch.c',
  'store/siblings.c',
  'store/snapshot.c',
  'store/submit.c',
  'store/xattr_list.c',
  ]
subdir('chunks')
subdir('listing')
subdir('locks')
subdir('quotas')
subdir('transfer')
fs_sources = files(fs_names) + transfer_sources
fs_lib = static_library('toystore_fs', fs_sources, include_directories: include,
  link_with: [rules_lib, wire_lib, base_lib], dependencies: jansson, pic: true)

# The embedding API: the programs link it statically, others find libtoystore.so.
node_lib = static_library('node', node_sources, files('store/backend_node.c'), include_directories: include,
  link_with: [fs_lib, io_lib, options_lib, core_lib, rules_lib, store_lib, wire_lib, base_lib],
  dependencies: [threads], pic: true)
node_libs = [node_lib, fs_lib, io_lib, secret_lib, options_lib, store_lib, core_lib, rules_lib, wire_lib, base_lib]
node_deps = [zstd, isal, uv, openssl, rocksdb, xxhash, jansson, threads]
toystore_so = shared_library('toystore', link_whole: node_libs, dependencies: node_deps, install: true,
  version: meson.project_version(), soversion: '0',
  link_args: '-Wl,--version-script=' + meson.project_source_root() / 'node/libtoystore.map',
  link_depends: toystore_map)

subdir('verdict')
subdir('http')
subdir('s3')

# In this directory, since it serves files.
toystored = executable('toystored', toystored_sources, include_directories: include,
  link_with: http_libs + node_libs, dependencies: http_deps + node_deps, install: true,
  install_dir: get_option('sbindir'))

# What the mount needs to know of the kernel, without libfuse.
kernel_lib = static_library('toystore_kernel', files('mount/caller.c', 'mount/fuse/fuse_wire.c', 'mount/fuse/ino32.c', 'mount/mappings.c',
  'mount/fuse/dentry_cache.c',
  'mount/fuse/invalidate.c', 'mount/proc.c', 'mount/meminfo.c', 'mount/notify/watch_list.c', 'mount/notify/watch_scan.c'),
  include_directories: include, link_with: base_lib, dependencies: threads)

mount_sources = files(
  'mount/background.c',
  'mount/command_line.c',
  'mount/fuse/dentry_hooks.c',
  'mount/open_files.c',
  'mount/fuse/ops.c',
  'mount/fuse/request.c',
  'mount/fuse/session.c',
  'mount/identity.c',
  'mount/losses.c',
  'mount/mount.toystore.c',
  'mount/mount_table.c',
  'mount/namespace.c',
  'mount/notify/notify.c',
  'mount/notify/replay.c',
  'mount/notify/replay_ops.c',
  'mount/past_view.c',
  'mount/point.c',
  'mount/remount.c',
  'mount/snapshot_fs.c',
  'mount/subdir.c',
  'mount/watchdog.c',
  )
mount_toystore = executable('mount.toystore', mount_sources,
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

subdir('cli')
subdir('service')
alias_target('programs', mount_toystore, toystore_cli, toystored)
