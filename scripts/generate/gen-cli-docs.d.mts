export function renderCliDocs(manifest: unknown): Promise<string>;
