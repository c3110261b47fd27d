# two_releases.sh needs a second system: tests/platforms runs it.
only_families = executable('only_families', 'only_families.c', build_by_default: plain)
test('service_sockets', find_program('bash'), args: [files('service_sockets.sh')], suite: 'system',
     timeout: 120, env: {'BUILD': meson.project_build_root()}, depends: only_families)
foreach name : ['advertise', 'cache_size', 'expect', 'foreign_paths', 'full_of_small_files']
  test(name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'BUILD': meson.project_build_root()})
endforeach

test('install', bash, args: [files('install.sh')], suite: 'system', timeout: 300, env: system_env)

# These two compile the programs again, which would take the processors from tests that have deadlines. They run
# alone, and first, so that they need not wait for a long test to end.
foreach name, timeout : {'quickstart': 300, 'package': 600}
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: timeout, is_parallel: false, priority: 2,
       env: system_env)
endforeach
