// Installs Halley and hyperswarm, each in a project of its own. The installed package is measured,
// because Halley starts far more slowly from its sources, and has a larger heap.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import manifest from '../../package.json' with { type: 'json' }
import { checkOut } from '../checkout.ts'

/** Resolves to the folders of the projects. */
export async function installProjects(
  parent: string,
  commit: string
): Promise<Record<'halley' | 'hyperswarm', string>> {
  await using checkout = await checkOut(commit)
  const tarball = npm(checkout.folder, 'pack', '--pack-destination', parent)
    .split('\n')
    .at(-1) as string
  return {
    halley: install(join(parent, 'halley'), join(parent, tarball)),
    hyperswarm: install(
      join(parent, 'hyperswarm'),
      `hyperswarm@${manifest.dependencies.hyperswarm}`
    )
  }
}

function install(project: string, dependency: string): string {
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{}')
  npm(project, 'install', '--no-audit', '--no-fund', '--prefer-offline', dependency)
  return project
}

function npm(cwd: string, ...words: readonly string[]): string {
  return execFileSync('npm', [...words, '--loglevel=error'], { cwd, encoding: 'utf8' }).trim()
}
