import{C as g,t as p}from"./index-CmAUb32R.js";const s=(r,a,t)=>g("api/clew/graph",{...p(r),...a?{service:a}:{}},t);export{s as g};
