// Loads esbuild when the first file is compiled. A bundler would move a static import to the start
// of a program, which could then not run without it.
import type * as esbuild from 'esbuild'

export const build: typeof esbuild.build = async (options) =>
  (await import('esbuild')).build(options)

export const transform: typeof esbuild.transform = async (input, options) =>
  (await import('esbuild')).transform(input, options)
