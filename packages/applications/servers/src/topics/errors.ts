// The error responses of the application `topics`. They use the error codes of ntfy, whose API it
// implements. Such a code is the HTTP status followed by two digits.
import { HttpError } from '../common/http.ts'

export class NtfyError extends HttpError {
  readonly code: number

  constructor(status: number, code: number, message: string) {
    super(status, message)
    this.code = code
  }
}

export function notFound(): NtfyError {
  return new NtfyError(404, 40401, 'page not found')
}

export function toNtfyError(error: unknown): NtfyError {
  if (error instanceof NtfyError) return error
  if (error instanceof HttpError)
    return new NtfyError(error.status, 100 * error.status + 1, error.message)
  const { code = '', message } = error as { code?: string; message: string }
  if (code === 'BUDGET_EXCEEDED' || code === 'TOPIC_FULL')
    return new NtfyError(429, 42901, 'limit reached: too many requests')
  return new NtfyError(503, 50301, message)
}
