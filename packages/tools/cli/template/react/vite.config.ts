import react from '@vitejs/plugin-react'
import halley from 'halley-dht/vite'
import { defineConfig } from 'vite'

export default defineConfig({ plugins: [react(), halley()] })
