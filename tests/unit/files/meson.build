foreach name : ['attribute_changes', 'classes', 'compaction', 'dir_times', 'disk_image', 'file_prefetch',
                'initial_attributes', 'nfs_server', 'open_files', 'rename_intent']
  test(name, executable('test_' + name, 'test_' + name + '.c', include_directories: [include, '..'],
                        link_with: [fs_lib, rules_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 120)
endforeach

# The test counts the basic blocks that the cleanup of removed files executes.
counted_sources = []
foreach name : ['chunks/burial', 'chunks/unlink_sync_batch', 'chunks/reclaim', 'chunks/reclaim_backlog', 'chunks/reclaim_requests',
                'chunks/reclaim_throttle', 'store/pending_file_cleanups']
  counted_sources += files('../../../fs/core/' + name + '.c')
endforeach
counted_cleanup = static_library('counted_cleanup', counted_sources, include_directories: include,
                                 c_args: '-fsanitize-coverage=trace-pc')
test('removal_cleanup',
     executable('test_removal_cleanup', 'test_removal_cleanup.c', include_directories: [include, '..'],
                link_whole: counted_cleanup, link_with: [fs_lib, rules_lib, wire_lib], dependencies: cmocka),
     suite: 'unit', timeout: 120)
