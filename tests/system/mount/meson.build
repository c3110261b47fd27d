mount_tests = [
  'background',
  'callers',
  'containers',
  'full_disk_delete',
  'inotify_compare',
  'quota_moves',
  'snapshot_holds',
  'snapshots',
  'watchers',
]
foreach name : mount_tests
  test('mount_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'KEEP_PAST': keep_past.full_path(), 'BUILD': meson.project_build_root()}, depends: keep_past)
endforeach
