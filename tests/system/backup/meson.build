foreach name : ['against_tar', 'beside_trees', 'chains', 'confirm', 'increments', 'index', 'link_order', 'live',
                'memory', 'moved_target', 'names', 'other_cluster', 'other_users', 'outage', 'overlap',
                'progress', 'restore_edges', 'settings', 'snapshots', 'truncated', 'zeroed']
  test('backup_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system',
       timeout: 300, env: {'BUILD': meson.project_build_root()})
endforeach

foreach name : ['backup', 'backup_changes']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach

large_members = executable('large_members', 'large_members.c', objects: fs_lib.extract_objects('vfs/tar_pax_header.c'),
  include_directories: [include, include_directories('../../../fs')], link_with: base_lib)
foreach name, protocol : {'backup_readers': [], 'backup_readers_7': ['7']}
  test(name, bash, args: [files('readers.sh'), protocol], suite: 'system', timeout: 600, env: system_env,
       depends: large_members)
endforeach

test('restore_leaks', bash, args: [files('restore_leaks.sh')], suite: ['system', 'leaks'], timeout: 300,
     env: system_env)

foreach protocol : ['5', '6', '7']
  test('backup_rollback_' + protocol, bash, args: [files('rollback.sh'), protocol], suite: 'system',
       timeout: 600, env: system_env)
endforeach
