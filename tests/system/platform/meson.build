# two_releases.sh needs a second system: tests/platforms runs it.
foreach name : ['advertise', 'expect', 'full_of_small_files']
  test(name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'BUILD': meson.project_build_root()})
endforeach
