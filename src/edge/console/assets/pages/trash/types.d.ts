export interface DeletedItem {
  kind: "node" | "user" | "service" | "tailnet";
  name: string;
  target: string;
  addresses: string[];
}

export interface Deletion {
  id: string;
  deletedAt: string;
  deletedBy: string;
  expiresAt: string;
  items: DeletedItem[];
}
