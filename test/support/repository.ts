// A git repository for the tests of the tools that read a change.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryFolder } from './folder.ts'

export function repository(t: TestContext) {
  const folder = temporaryFolder(t)
  const author = [
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.com',
    '-c',
    'commit.gpgsign=false'
  ]
  const git = (...words: string[]) =>
    execFileSync('git', [...author, ...words], { cwd: folder, encoding: 'utf8' })
  const write = (files: Readonly<Record<string, string>>) => {
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, file)), { recursive: true })
      writeFileSync(join(folder, file), text)
    }
  }
  const commit = (files: Readonly<Record<string, string>>) => {
    write(files)
    git('add', '--all')
    git('commit', '--quiet', '--no-verify', '--message', 'change')
  }
  git('init', '--quiet', '--initial-branch=main')
  commit({ 'package.json': '{ "name": "sample", "type": "module" }', '.gitignore': 'node_modules' })
  return { folder, git, write, commit }
}
