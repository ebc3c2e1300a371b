model_run = find_program('run.sh')
test('model_resync', model_run, args: ['3', '1'], suite: 'sim', timeout: 120)
test('model_resync_large', model_run, args: ['4', '2'], suite: ['sim', 'long'], timeout: 1200)
