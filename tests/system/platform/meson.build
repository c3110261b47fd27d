# two_releases.sh needs a second system: tests/platforms runs it.
only_families = executable('only_families', 'only_families.c', build_by_default: plain)
test('service_sockets', find_program('bash'), args: [files('service_sockets.sh')], suite: 'system',
     timeout: 120, env: {'BUILD': meson.project_build_root()}, depends: only_families)
foreach name : ['advertise', 'expect', 'full_of_small_files']
  test(name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'BUILD': meson.project_build_root()})
endforeach

foreach name : ['install', 'quickstart']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       priority: name in ['quickstart'] ? 1 : 0, env: system_env)
endforeach

# Builds the programs once more, as a release.
test('package', bash, args: [files('package.sh')], suite: 'system', timeout: 600,
     env: system_env)
