foreach name : ['classes', 'compaction', 'disk_image', 'rename_intent']
  test(name, executable('test_' + name, 'test_' + name + '.c', include_directories: [include, '..'],
                        link_with: [fs_lib, rules_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 120)
endforeach
