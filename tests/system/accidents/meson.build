# tests/README.md says which fault each of the named stories finds. A story has its own seeds, which other stories do not shift.
accident_runs = {
  'hidden_rollback': ['--story', 'hidden_rollback', '1', '5'],
  'old_index': ['--story', 'old_index', '1', '2'],
  'trusted_status': ['--story', 'trusted_status', '1', '2', '6'],
  'replaced_tree': ['--story', 'replaced_tree', '1'],
  'nested_bucket': ['--story', 'nested_bucket', '1'],
  'pried_copy': ['--story', 'pried_copy', '1'],
  'trees': ['--story', 'trees', '4', '201'],
  'mixed': ['1', '2', '3'],
}
foreach name, arguments : accident_runs
  test('accidents_' + name, bash, args: [files('run.sh')] + arguments, suite: 'system', timeout: 900, env: system_env)
endforeach
# Only tests/run --long runs this suite. It multiplies the timeout by 20, which covers the hour.
test('accidents_hour', bash, args: [files('run.sh'), '--minutes', '60'], suite: 'soak', timeout: 300,
  is_parallel: false, env: system_env)
test('accidents_trees_half_hour', bash, args: [files('run.sh'), '--story', 'trees', '--minutes', '30'], suite: 'soak',
  timeout: 300, is_parallel: false, env: system_env)
