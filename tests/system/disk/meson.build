disk_tests = [
  'conversion',
  'damaged_database',
  'damaged_names',
  'damaged_small',
  'damaged_values',
  'deltas',
  'disk_directory',
  'disk_fails',
  'disk_full',
  'disk_lost_file',
  'disk_rot',
  'leave_absent_disk',
  'outdated_disk',
  'lost_in_snapshot',
  'power_loss',
  'refetch_pause',
  'repair',
  'several_disks',
  'slow_disk',
  'trouble_damage',
  'trouble_disk',
  'value_file_reads',
]
foreach name : disk_tests
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       priority: name in ['damaged_database', 'disk_fails'] ? 1 : 0, env: system_env)
endforeach
