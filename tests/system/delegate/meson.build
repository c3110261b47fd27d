foreach name : ['features', 'full_disk', 'lost_backlog', 'older_member', 'stalls', 'visitors']
  test('delegate_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
# Only tests/run --long runs this suite.
test('delegate_soak', bash, args: [files('../snapshots/soak.sh'), '600'], suite: 'soak', timeout: 300,
     is_parallel: false, env: system_env + {'SOAK_OPTIONS': 'delegate'})
test('delegate_compare', bash, suite: 'system', timeout: 300,
     args: [files('../files/compare.sh'), '3', '15', '1', '--steps', '90'],
     env: system_env + {'COMPARE_SECOND': '1', 'COMPARE_OPTIONS': 'delegate', 'COMPARE_JOBS': '1'})
