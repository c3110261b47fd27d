disks_fixture = static_library('disks_fixture', 'fixture.c', include_directories: include,
                               dependencies: [cmocka, uv, rocksdb])
# faults.c is linked in, so that a test can make the calls on one disk fail.
foreach name : ['bodies', 'disks', 'outdated', 'rollback', 'sharing']
  test(name, executable('test_' + name, 'test_' + name + '.c', link_whole: [disks_fixture, faults_lib],
                        include_directories: include, link_with: io_lib,
                        dependencies: [cmocka, uv, rocksdb, cc.find_library('dl', required: false)]),
       suite: 'unit', timeout: 240)
endforeach

test('without_openat2',
     executable('test_without_openat2', 'test_without_openat2.c', '../../../node/io/disks/pack_file.c',
                c_args: '-Dsyscall=filtered_syscall', include_directories: include, link_with: io_lib,
                dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 60)
