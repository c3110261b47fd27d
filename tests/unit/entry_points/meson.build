test('vfs', executable('test_vfs', 'test_vfs.c', include_directories: include,
  link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60)
test('metrics_documented', find_program('bash'), suite: 'docs',
  args: [files('metrics_documented.sh'), meson.project_source_root()])
test('vfs_install', executable('test_vfs_install', 'test_vfs_install.c',
  include_directories: include, link_with: [fs_lib, wire_lib], dependencies: cmocka),
  suite: 'unit', timeout: 120)
test('leftovers', executable('test_leftovers', 'test_leftovers.c', include_directories: include,
  link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 120)
