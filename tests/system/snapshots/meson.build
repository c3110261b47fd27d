test('soak_briefly', find_program('bash'), args: [files('soak.sh'), '20'], suite: 'system', timeout: 300,
     env: system_env + {'SEED': '1'})
# Only tests/run --long runs this suite. It multiplies the timeout by 20, which covers the 40 minutes.
test('soak', find_program('bash'), args: [files('soak.sh')], suite: 'soak', timeout: 300,
     is_parallel: false, env: {'BUILD': meson.project_build_root()})
test('snapshot_absent_node', find_program('bash'), args: [files('absent_node.sh')], suite: 'system', timeout: 300,
     env: system_env)
test('snapshot_power_cut', find_program('bash'), args: [files('power_cut.sh')], suite: 'system', timeout: 600,
     env: system_env)
