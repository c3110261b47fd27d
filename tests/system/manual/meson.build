# The commands of the guides in man/, run as they are written. Nearly all of their time is waiting.
foreach name : ['tutorial', 'conflicts', 'data', 'disks', 'erase', 'grow', 'images', 'import', 'mail', 'mirror',
                'recover', 'replace', 'routine', 'users']
  test('manual_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system',
       timeout: name == 'erase' ? 600 : 300, env: {'BUILD': meson.project_build_root()})
endforeach
