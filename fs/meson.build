# The pure file layer, which the mount and the command line share: no FUSE, no libuv.
fs_names = [
  'core/classes/storage_class_list.c',
  'core/classes/storage_classes.c',
  'core/content/open_file_content.c',
  'core/content/open_file_mount_handover.c',
  'core/content/file_id.c',
  'core/content/load_file_version.c',
  'core/content/unpublished_change_log.c',
  'core/content/unpublished_new_files.c',
  'core/content/pack_small_writes.c',
  'core/content/publish_file_changes.c',
  'core/content/publish_reupload_chunks.c',
  'core/content/publish_appends.c',
  'core/content/publish_chunks.c',
  'core/content/publish_failure.c',
  'core/content/publish_durable_chunks.c',
  'core/content/publish_dir_entry.c',
  'core/content/publish_extent_pages.c',
  'core/content/publish_file_record.c',
  'core/content/publish_during_conditional_delete.c',
  'core/content/reload_stale_version.c',
  'core/entries/bucket_removal_check.c',
  'core/entries/bucket_rename_tracking.c',
  'core/entries/renamed_dir_location.c',
  'core/entries/dir_key_prefix.c',
  'core/entries/rmdir_empty_check.c',
  'core/entries/dentry_read.c',
  'core/entries/committed_rename_cache.c',
  'core/entries/rename_intent.c',
  'core/entries/stale_dir_name.c',
  'core/handover/mount_handover_drain.c',
  'core/handover/mount_handover_state.c',
  'core/identity/find_by_id.c',
  'core/identity/inline_file_identity.c',
  'core/identity/forwarding_pointers.c',
  'core/inodes/attr_lease.c',
  'core/inodes/application_workarounds.c',
  'core/inodes/kernel_dir_dentries.c',
  'core/inodes/dir_recreate.c',
  'core/inodes/dir_times.c',
  'core/inodes/evict.c',
  'core/inodes/open_file_handle.c',
  'core/inodes/inode.c',
  'core/inodes/kernel_cache.c',
  'core/inodes/kernel_refresh.c',
  'core/inodes/open_file_version.c',
  'core/inodes/mmap_writeback_diff.c',
  'core/inodes/parent_update_and_inherit.c',
  'core/inodes/path_prefetch.c',
  'core/inodes/mode_from_acl.c',
  'core/inodes/wait_for_rename.c',
  'core/inodes/revalidate.c',
  'core/inodes/rmdir_recheck.c',
  'core/inodes/table.c',
  'core/inodes/snapshot_exclusion.c',
  'core/inodes/trash_check.c',
  'core/inodes/unsynced_entries.c',
  'core/changes/classify_change.c',
  'core/changes/events_to_syscalls.c',
  'core/changes/changes_during_mount_handover.c',
  'core/changes/directory_subscriptions.c',
  'core/changes/watched_files.c',
  'core/rename/ancestors.c',
  'core/rename/directory.c',
  'core/rename/file.c',
  'core/rename/intent_cleanup.c',
  'core/rename/global_lock.c',
  'core/rename/rename.c',
  'core/rename/directory_rename_steps.c',
  'core/confine/ancestor_walk.c',
  'core/confine/export_confinement.c',
  'core/confine/subdirectory_search.c',
  'core/requests/attributes.c',
  'core/requests/attribute_change.c',
  'core/requests/copy_range.c',
  'core/requests/dir_usage.c',
  'core/requests/nfs_handles.c',
  'core/requests/nfs_handle_gc.c',
  'core/requests/fs.c',
  'core/requests/fsync.c',
  'core/requests/garbage_collector.c',
  'core/requests/garbage_list_gc.c',
  'core/requests/holes.c',
  'core/requests/flush_deferred_changes.c',
  'core/requests/file_cleanup_retry.c',
  'core/requests/link.c',
  'core/requests/file_lock_requests.c',
  'core/requests/lookup.c',
  'core/requests/data_loss_report.c',
  'core/requests/mknod_mkdir_symlink.c',
  'core/requests/rmdir.c',
  'core/requests/unlink.c',
  'core/requests/open.c',
  'core/requests/open_retry.c',
  'core/requests/promote_inline_file.c',
  'core/requests/read.c',
  'core/requests/release.c',
  'core/requests/statfs.c',
  'core/requests/write.c',
  'core/requests/xattr.c',
  'core/store/acl.c',
  'core/store/snapshot_view_backend.c',
  'core/store/bucket_settings_format.c',
  'core/store/renamed_locked_buckets.c',
  'core/store/internal_record_io.c',
  'core/store/keys.c',
  'core/store/pending_file_cleanups.c',
  'core/store/metadata_prefetch.c',
  'core/store/record_compare_and_swap.c',
  'core/store/json_report_decode.c',
  'core/store/siblings.c',
  'core/store/snapshot_requests.c',
  'core/store/mount_handover_encoding.c',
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
  'embed/embedded_store_backend.c',
  'embed/libtoystore.c',
  'embed/node_state_accessors.c',
  'embed/node_pending_cleanups.c',
  'embed/server_request_counters.c',
  'embed/bulk_threads_for_servers.c',
  'embed/embedding_api_requests.c',
  'embed/secret_file.c',
  'embed/trusted_expiry_clock_timer.c',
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
kernel_lib = static_library('toystore_kernel', files('mount/calling_process.c', 'mount/fuse/fuse_wire.c', 'mount/fuse/ino32.c', 'mount/mmap_writeback.c',
  'mount/fuse/dentry_cache.c', 'mount/fuse/process_handover_messages.c', 'mount/handover/saved_mount_state.c',
  'mount/mount_table.c', 'mount/mounted_snapshot.c', 'mount/snapshot_request_routing.c',
  'mount/fuse/invalidate.c', 'mount/procfs_access.c', 'mount/meminfo.c', 'mount/notify/process_watches.c', 'mount/notify/watch_scan.c'),
  include_directories: include, link_with: [fs_lib, base_lib],
  dependencies: [threads, fuse.partial_dependency(compile_args: true, includes: true)])

mount_sources = files(
  'mount/background.c',
  'mount/command_line.c',
  'mount/fuse/export_confinement.c',
  'mount/fuse/dentry_cache_callbacks.c',
  'mount/open_files.c',
  'mount/fuse/device.c',
  'mount/fuse/ops.c',
  'mount/fuse/request.c',
  'mount/fuse/session.c', 'mount/fuse/extend_cached_file_size.c',
  'mount/fuse/session_handover.c',
  'mount/handover/control_socket.c',
  'mount/handover/old_process.c',
  'mount/handover/cluster_session_timeout.c',
  'mount/handover/cluster_secret_check.c',
  'mount/handover/worker_process_supervisor.c',
  'mount/handover/new_process.c',
  'mount/cluster_identity_xattr.c',
  'mount/data_loss_report.c',
  'mount/mount.toystore.c',
  'mount/node_startup.c',
  'mount/mount_namespace.c',
  'mount/notify/inotify_for_remote_changes.c',
  'mount/notify/remote_change_replay.c',
  'mount/notify/replay_fuse_handlers.c',
  'mount/point.c',
  'mount/mountpoint_lock.c',
  'mount/port_selection.c',
  'mount/remount.c',
  'mount/subdirectory_mount.c',
  'mount/automatic_remount.c',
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
