# The pure file layer, which the mount and the command line share: no FUSE, no libuv.
fs_names = [
  'chunks/buckets.c',
  'chunks/burial.c',
  'chunks/extent_lists.c',
  'chunks/extent_map.c',
  'chunks/extent_pages.c',
  'chunks/extents.c',
  'chunks/file_record.c',
  'chunks/firm.c',
  'chunks/links.c',
  'chunks/reclaim.c',
  'chunks/record_load.c',
  'chunks/segments.c',
  'chunks/uses.c',
  'content/content.c',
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
  'entries/closing.c',
  'entries/decided.c',
  'entries/home.c',
  'entries/look.c',
  'entries/marks.c',
  'entries/place.c',
  'entries/seek.c',
  'inodes/handle.c',
  'inodes/inode.c',
  'inodes/known.c',
  'inodes/moving.c',
  'inodes/opened.c',
  'inodes/parent.c',
  'inodes/refresh.c',
  'inodes/revive.c',
  'inodes/second_look.c',
  'inodes/shown.c',
  'inodes/table.c',
  'inodes/told.c',
  'inodes/touched.c',
  'inodes/twins.c',
  'inodes/unsynced.c',
  'inodes/way.c',
  'listing/conflicts.c',
  'listing/control.c',
  'listing/moments.c',
  'listing/plus.c',
  'listing/readdir.c',
  'listing/resolve.c',
  'locks/decide.c',
  'locks/ended.c',
  'locks/locks.c',
  'locks/record.c',
  'locks/sight.c',
  'locks/table.c',
  'news/follow.c',
  'news/hear.c',
  'news/tell.c',
  'news/watched.c',
  'rename/climb.c',
  'rename/directory.c',
  'rename/file.c',
  'rename/finish.c',
  'rename/rename.c',
  'rename/steps.c',
  'rename/turn.c',
  'quotas/quotas.c',
  'quotas/tree_moves.c',
  'requests/attributes.c',
  'requests/by_handle.c',
  'requests/change.c',
  'requests/fs.c',
  'requests/fsync.c',
  'requests/handles_left.c',
  'requests/holes.c',
  'requests/link.c',
  'requests/lock.c',
  'requests/lookup.c',
  'requests/make_remove.c',
  'requests/open.c',
  'requests/own.c',
  'requests/read.c',
  'requests/statfs.c',
  'requests/sums.c',
  'requests/write.c',
  'requests/xattr.c',
  'store/acl.c',
  'store/ahead.c',
  'store/keys.c',
  'store/past_face.c',
  'store/memory_of_names.c',
  'store/siblings.c',
  'store/snapshot.c',
  'store/submit.c',
  'store/xattr_row.c',
  ]
subdir('transfer')
fs_sources = files(fs_names) + transfer_sources
fs_lib = static_library('toystore_fs', fs_sources, include_directories: include,
  link_with: [rules_lib, wire_lib, base_lib], pic: true)

# The embedding API: the programs link it statically, others find libtoystore.so.
node_lib = static_library('node', node_sources, files('store/node_face.c'), include_directories: include,
  link_with: [fs_lib, io_lib, options_lib, core_lib, rules_lib, store_lib, wire_lib, base_lib],
  dependencies: [threads], pic: true)
node_libs = [node_lib, fs_lib, io_lib, secret_lib, options_lib, store_lib, core_lib, rules_lib, wire_lib, base_lib]
node_deps = [uv, openssl, rocksdb, xxhash, threads]
toystore_so = shared_library('toystore', link_whole: node_libs, dependencies: node_deps, install: true,
  version: meson.project_version(), soversion: '0',
  link_args: '-Wl,--version-script=' + meson.project_source_root() / 'node/libtoystore.map',
  link_depends: toystore_map)

jansson = dependency('jansson')
subdir('http')

# In this directory, since it serves files.
toystored = executable('toystored', toystored_sources, include_directories: include,
  link_with: http_libs + node_libs, dependencies: http_deps + node_deps, install: true,
  install_dir: get_option('sbindir'))

# What the mount needs to know of the kernel, without libfuse.
kernel_lib = static_library('toystore_kernel', files('mount/caller.c', 'mount/fuse_wire.c', 'mount/ino32.c', 'mount/mappings.c',
  'mount/pages.c', 'mount/proc.c', 'mount/spare.c', 'mount/watch_list.c', 'mount/watchers.c'),
  include_directories: include, link_with: base_lib, dependencies: threads)

mount_sources = files(
  'mount/background.c',
  'mount/guard.c',
  'mount/identity.c',
  'mount/mount.toystore.c',
  'mount/mounted.c',
  'mount/namespace.c',
  'mount/notify.c',
  'mount/ops.c',
  'mount/command_line.c',
  'mount/point.c',
  'mount/remount.c',
  'mount/replay.c',
  'mount/request.c',
  'mount/session.c',
  'mount/past_view.c',
  'mount/pasts.c',
  'mount/untrue.c',
  'mount/view.c',
  )
mount_toystore = executable('mount.toystore', mount_sources,
  include_directories: include, link_with: [http_lib, fs_lib, kernel_lib] + node_libs,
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
