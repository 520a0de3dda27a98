import{A as t}from"./index-CrJIOk8q.js";function u(e){t(()=>(document.title=`${e} · Clew`,()=>{document.title="Clew"}),[e])}export{u};
