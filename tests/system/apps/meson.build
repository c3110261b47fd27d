apps_tests = [
  'build_tools',
  'editors',
  'export_nfs',
  'export_nfs_guests',
  'export_revoked',
  'export_samba',
  'export_samba_guests',
  'export_snapshots',
  'export_times',
  'git',
  'lmdb',
  'overlay',
  'packages',
  'postgres',
  'rsync',
  'sqlite',
]
foreach name : apps_tests
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       priority: name in ['postgres', 'sqlite'] ? 1 : 0, env: system_env)
endforeach
