# Tests with real processes and mounts. Each test has its own namespaces (lib.sh). They run in parallel,
# since they mostly wait. Long tests have priority 1, so that they start first.
bash = find_program('bash')
system_env = {'BUILD': meson.project_build_root()}

# Programs that tests of several folders use. Scripts find them in $BUILD/tests/system.
shared_module('faults', objects: faults_lib.extract_all_objects(recursive: false),
  name_prefix: 'lib', dependencies: dependency('dl'))
shared_module('loop_bytes', 'lib/loop_bytes.c', name_prefix: 'lib', dependencies: dependency('dl'),
  c_args: ['-fno-builtin', '-U_FORTIFY_SOURCE'], override_options: ['b_sanitize=none'])
shared_module('sync_count', 'lib/sync_count.c', name_prefix: 'lib', override_options: ['b_sanitize=none'])
shared_module('wait_count', 'lib/wait_count.c', name_prefix: 'lib', dependencies: threads,
  c_args: '-U_FORTIFY_SOURCE', override_options: ['b_sanitize=none'])
# With _FORTIFY_SOURCE, the headers would define poll() themselves.
shared_module('expired_waits', 'lib/expired_waits.c', name_prefix: 'lib', dependencies: dependency('dl'),
  c_args: '-U_FORTIFY_SOURCE', override_options: ['b_sanitize=none'])
shared_module('table_reads', 'lib/table_reads.c', name_prefix: 'lib', dependencies: dependency('dl'),
  override_options: ['b_sanitize=none'])
shared_module('visible_close', 'lib/visible_close.c', name_prefix: 'lib', dependencies: dependency('dl'),
  override_options: ['b_sanitize=none'])
removed_names = executable('removed_names', 'lib/removed_names.c', include_directories: include,
  link_with: [node_libs], dependencies: [uv, openssl, rocksdb, threads])
short_minutes = executable('short_minutes', 'lib/short_minutes.c', include_directories: include,
  link_with: [node_libs], dependencies: [uv, openssl, rocksdb, threads])

# Programs of other versions: these files alone know which protocol versions they speak. All other objects are
# those of the product.
toystored_objects = toystored.extract_objects(toystored_sources)
versioned = files('../../node/core/members/protocol_version.c', '../../node/core/rpc/rpc_hello.c',
  '../../node/core/swim/swim_wire.c', '../../node/wire/messages.c')
versioned_deps = [node_deps, msgpack.partial_dependency(includes: true, compile_args: true)]
# Nodes of versions to come: one that still speaks the present one, and one that does not.
other_versions = []
foreach name, speaks : {'toystored_old': [1, 1], 'toystored_previous': [1, 7],
                        'toystored_next': [1, 10], 'toystored_after_next': [11, 11]}
  program = executable(name, versioned, objects: toystored_objects, build_by_default: plain,
    include_directories: include, link_with: http_libs + node_libs, dependencies: http_deps + versioned_deps,
    c_args: ['-DPROTOCOL_LOW=@0@'.format(speaks[0]), '-DPROTOCOL_HIGH=@0@'.format(speaks[1])])
  other_versions += program
  if name == 'toystored_old'
    toystored_old = program
  endif
endforeach
other_versions += executable('mount_old', build_by_default: plain,
  objects: [mount_toystore.extract_objects(mount_sources + process_sources),
            toystored_old.extract_objects(versioned)],
  link_with: http_libs + [fs_lib, kernel_lib] + node_libs, dependencies: [fuse] + http_deps + versioned_deps)
other_versions += executable('toystore_old', cli_hello_source, build_by_default: plain,
  objects: [toystore_cli.extract_objects(cli_sources), cli_objects, toystored_old.extract_objects(versioned[3])],
  include_directories: include, link_with: cli_libs, dependencies: cli_deps + versioned_deps,
  c_args: ['-DPROTOCOL_LOW=1', '-DPROTOCOL_HIGH=1'])

subdir('accidents')
subdir('apps')
subdir('auth')
subdir('backup')
subdir('boot')
subdir('check')
subdir('classes')
subdir('cli')
subdir('cluster')
subdir('coherence')
subdir('containers')
subdir('delegate')
subdir('disk')
subdir('entry_points')
subdir('files')
subdir('full')
subdir('handover')
subdir('history')
subdir('http')
subdir('kernels')
subdir('machines')
subdir('manual')
subdir('mirror')
subdir('mount')
subdir('platform')
subdir('recovery')
subdir('s3')
subdir('open_files') # after s3, one of whose programs it uses
subdir('snapshots')
subdir('stop')
subdir('trees')
subdir('upgrade')
subdir('verdict')
subdir('witness')
