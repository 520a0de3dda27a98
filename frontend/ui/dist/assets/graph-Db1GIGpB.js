import{C as g,t as p}from"./index-DEMjQnl3.js";const s=(r,a,t)=>g("api/clew/graph",{...p(r),...a?{service:a}:{}},t);export{s as g};
