executable('file_load', 'file_load.c', dependencies: threads)
executable('redis_load', 'redis_load.c', dependencies: threads)
executable('slow_link', 'slow_link.c')
executable('rpc_load', 'rpc_load.c', include_directories: include, link_with: [secret_lib, wire_lib, base_lib],
           dependencies: openssl)
executable('swim_table', 'swim_table.c', include_directories: [include, include_directories('..')],
           link_with: core_lib, dependencies: cmocka)
executable('ring_table', 'ring_table.c', include_directories: include, link_with: core_lib)
executable('scale_store', 'scale_store.c', 'scale_keys.c', 'scale_tree.c', 'scale_flat.c',
           include_directories: [include, include_directories('../../fs')],
           link_with: [fs_lib, core_lib, store_lib], dependencies: [rocksdb, threads])
# A node that begins a new pack for each body.
executable('toystored_tiny_packs', '../../node/io/disks/packs_write.c', c_args: '-DPACK_FILL_MAX=1',
           objects: toystored.extract_all_objects(recursive: false), include_directories: include,
           link_with: http_libs + node_libs, dependencies: http_deps + node_deps)
shared_module('count_rows', 'count_rows.c', dependencies: rocksdb.partial_dependency(compile_args: true))
test('bench_scale', find_program('bash'), args: [files('scale'), '--quick'], suite: 'system', timeout: 600,
     env: {'BUILD': meson.project_build_root()})
test('bench_mirror', find_program('bash'), args: [files('mirror'), '1000'], suite: 'system', timeout: 600,
     env: {'BUILD': meson.project_build_root()})
test('bench_snapshot_cost', find_program('bash'), args: [files('snapshot_cost'), '1'], suite: 'system', timeout: 300,
     env: {'BUILD': meson.project_build_root()})
# Every row of the table, in small: that all works, not how fast.
test('bench', find_program('bash'), args: [files('run'), '--quick', '--on', 'one,three,secret'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_network', find_program('bash'), args: [files('run'), '--network', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_links', find_program('bash'), args: [files('run'), '--links', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_large', find_program('bash'), args: [files('run'), '--large', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_disk_image', find_program('bash'), args: [files('run'), '--disk-image', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_rebalance', find_program('bash'),
     args: [files('run'), '--rebalance', '--quick', '--cases', 'join,replace-client'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_rebuild', find_program('bash'), args: [files('run'), '--rebuild', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_s3', find_program('bash'), args: [files('run'), '--s3', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_s3_peers', find_program('bash'), args: [files('run'), '--s3-peers', '--quick'],
     suite: 'system', timeout: 600, env: {'BUILD': meson.project_build_root()})
test('bench_capacity', find_program('bash'), args: [files('capacity'), '8', '8', '1'], suite: 'system', timeout: 600,
     env: {'BUILD': meson.project_build_root()})
test('bench_handover', find_program('bash'), args: [files('handover'), '100', '1000', '1'], suite: 'system', timeout: 300,
     env: {'BUILD': meson.project_build_root()})
test('bench_uncached', find_program('bash'), args: [files('uncached'), '20', '1'], suite: 'system', timeout: 300,
     env: {'BUILD': meson.project_build_root()})
test('bench_trees', find_program('bash'), args: [files('trees'), '200', '1'], suite: 'system', timeout: 300,
     env: {'BUILD': meson.project_build_root()})
test('bench_reaping', find_program('bash'), args: [files('reaping'), '1000'], suite: 'system', timeout: 300,
     env: {'BUILD': meson.project_build_root()})
test('bench_removal', find_program('bash'), args: [files('removal'), '100', '200'], suite: 'system', timeout: 300,
     env: {'BUILD': meson.project_build_root()})
test('bench_import', find_program('bash'), args: [files('import'), '--quick'], suite: 'system', timeout: 600,
     env: {'BUILD': meson.project_build_root()})
test('bench_backup', find_program('bash'), args: [files('backup'), '--files', '1000', '--chain'], suite: 'system',
     timeout: 300, env: {'BUILD': meson.project_build_root()})
